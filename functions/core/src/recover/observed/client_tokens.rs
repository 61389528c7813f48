//! Chooses the client token for a new volume.
//!
//! A token outlives its volume. EC2 then either returns the deleted volume, or rejects the token
//! (aws-ebs-csi-driver#1951). Every run tries the same successors in order, so that concurrent runs
//! still get one volume.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::model::ec2::ids::VolumeId;
use crate::model::recovery::consistency::MAX_LISTING_LAG;
use crate::model::volume_plan::new_volume::ReturnedVolume;

/// How many tokens are tried for one volume.
pub(in crate::recover) const MAX_TOKENS: usize = 5;

/// The client tokens that this run has sent, with EC2's responses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentTokens(BTreeMap<String, TokenResponse>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct TokenResponse {
    at: Timestamp,
    volume: Option<ReturnedVolume>,
}

/// What to do about a volume that is needed, but not listed.
pub(in crate::recover) enum TokenChoice<'a> {
    /// Send this token, which follows that many spent ones.
    Send {
        token: String,
        spent: usize,
    },
    /// The last token's volume may only be missing from the listing. That holds for a rejected token
    /// too, because EC2 also rejects changed parameters.
    Wait,
    /// This volume was created for the current plan, so another would probably fail too.
    Failed(&'a VolumeId),
    Exhausted,
}

impl SentTokens {
    /// Records a response. There is no volume if EC2 rejected the token.
    pub fn record(&mut self, token: &str, volume: Option<ReturnedVolume>, at: Timestamp) {
        self.0
            .insert(token.to_owned(), TokenResponse { at, volume });
    }

    /// Returns the volumes that EC2 has returned.
    pub fn volumes(&self) -> impl Iterator<Item = &VolumeId> {
        self.0
            .values()
            .filter_map(|response| Some(&response.volume.as_ref()?.id))
    }

    pub(in crate::recover) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(in crate::recover) fn choose(
        &self,
        first: &str,
        planned_at: Timestamp,
        now: Timestamp,
    ) -> TokenChoice<'_> {
        for spent in 0..MAX_TOKENS {
            let token = if spent == 0 {
                first.to_owned()
            } else {
                format!("{first}-{spent}")
            };
            let Some(response) = self.0.get(&token) else {
                return TokenChoice::Send { token, spent };
            };
            if now.duration_since(response.at) <= MAX_LISTING_LAG {
                return TokenChoice::Wait;
            }
            if let Some(volume) = &response.volume
                && volume.created >= planned_at
            {
                return TokenChoice::Failed(&volume.id);
            }
        }
        TokenChoice::Exhausted
    }
}
