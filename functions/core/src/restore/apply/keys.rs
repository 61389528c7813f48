//! The KMS keys that the new volumes turn out to have.

use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::volume::Volume;
use crate::model::restoration::encryption::comparable;
use crate::restore::plan::restore_plan::{MemberPlan, NewVolumes, RestorePlan};

impl RestorePlan {
    /// Warnings about new volumes whose KMS key is known only now: EC2 chose it, or the plan had
    /// only its alias.
    #[must_use]
    pub fn unforeseen_keys(&self, made: &NewVolumes, volumes: &[Volume]) -> Vec<Warning> {
        let warning = |plan: &MemberPlan| {
            let id = made
                .get(&plan.lineage.member)
                .filter(|_| comparable(plan.new.settings.kms_key.as_ref()).is_none())?;
            let key = volumes
                .iter()
                .find(|volume| volume.id == *id)?
                .kms_key
                .as_ref()?;
            let before = plan.encryption.as_ref().and_then(|old| old.key.as_ref());
            let message = format!(
                "member {}: EC2 has encrypted {id} with the key {key}, which is not that of the \
                 old volume. kops cannot change a volume's key: if the cluster's spec has \
                 `kmsKeyId` for this member, set it to this key (`kops edit cluster`)",
                plan.lineage.member
            );
            (before != Some(key))
                .then(|| plan.lineage.warning(WarningType::NewVolumeDiffers, message))
        };
        self.tagged_by_now().filter_map(warning).collect()
    }
}
