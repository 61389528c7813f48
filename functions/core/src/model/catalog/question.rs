//! Asks whether the operator wants a new etcd's data, or the data that it replaced.

use etcd_backup_contract::advice::{Precondition, Text};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::text;

use super::{Answer, AnswerKind, DataCatalog, DataRequest, Recommendation};
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::model::ec2::slot::Slot;
use crate::model::point::advice::accept_data;

impl DataCatalog {
    /// Returns whether a plan of `best` asks this question, now or after a verification.
    pub(crate) fn asks_between_etcds(
        &self,
        best: &Recommendation<'_>,
        wanted: &DataRequest,
    ) -> bool {
        let has_rival = self.lineage.branch(wanted.as_of()).rival().is_some();
        best.rival.is_some() || (best.is_searching && has_rival)
    }
}

/// Words the question for these etcd clusters, or for the request's own if there are no `names`.
/// `answers` are newest first, and `restore` builds the request for each. `acceptances` say how to
/// accept the new data instead.
pub(crate) fn data_question<Request: Into<Text>>(
    names: &[&EtcdCluster],
    answers: &[Answer],
    restore: impl Fn(&Answer) -> Request,
    acceptances: Vec<Text>,
) -> Text {
    let mut question = text!["Decide which data you want"];
    if !names.is_empty() {
        question.push(text![" for ", etcd_clusters(names)]);
    }
    question.push(text![": ", describe_times(answers)]);

    let mut options = Vec::new();
    for answer in answers {
        let time = Slot::at(answer.time).readable();
        options.push(text!["For the data until {time}, ", restore(answer).into()]);
    }
    if !acceptances.is_empty() {
        options.push(text![
            Precondition::DataReplacedOnPurpose,
            ", you can accept that, which restores nothing"
        ]);
        options.extend(acceptances);
    }
    Text::question(question, Text::join(options, ". "))
}

pub(crate) fn accept_advice(id: &EtcdClusterId) -> Text {
    let name = etcd_clusters([&id.name]);
    text!["To accept the new data of {name}, ", accept_data(id)]
}

/// Says where each answer's data ends. Only the operator can tell from that which one is empty.
fn describe_times(answers: &[Answer]) -> String {
    let mut clauses = Vec::new();
    let mut new_etcds = 0;
    for (index, answer) in answers.iter().enumerate() {
        let clause = match answer.kind {
            AnswerKind::NewEtcd if new_etcds == 0 => "a new etcd that nobody accepted ran until",
            AnswerKind::NewEtcd => "an earlier one ran until",
            AnswerKind::LeftBehind => "an undo left behind writes up to",
            AnswerKind::Replaced if index == 1 => "the data that it replaced ends at",
            AnswerKind::Replaced => "the data before them ends at",
        };
        new_etcds += usize::from(answer.kind == AnswerKind::NewEtcd);
        let conjunction = if index + 1 == answers.len() {
            "and "
        } else {
            ""
        };
        let time = Slot::at(answer.time).readable();
        clauses.push(format!("{conjunction}{clause} {time}"));
    }
    clauses.join(", ")
}
