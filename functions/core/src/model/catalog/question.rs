//! Asks whether the operator wants a new etcd's data, or the data that it replaced.

use etcd_backup_contract::advice::{Precondition, Text};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use super::{Answer, AnswerKind, DataCatalog, DataRequest, Recommendation};
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::model::ec2::slot::Slot;
use crate::model::point::advice::accept_data;
use crate::model::point::time_limit::describe_time_limit;

impl DataCatalog {
    /// Returns whether a plan of `best` asks this question, now or after a verification.
    pub(crate) fn asks_between_etcds(
        &self,
        best: &Recommendation<'_>,
        wanted: &DataRequest,
    ) -> bool {
        let contenders = wanted.contenders(&self.lineage.branch(wanted.as_of()));
        best.rival.is_some() || (best.is_searching && !contenders.is_empty())
    }
}

/// The question between etcds, for plans and `recover`.
pub(crate) struct DataQuestion<'a> {
    /// The etcd clusters that it is about. Empty if that is only the request's own.
    pub names: Vec<&'a EtcdCluster>,
    /// Newest first.
    pub options: Vec<DataOption>,
    /// The time that the operator gave, if any.
    pub limit: Option<Timestamp>,
    /// Whether the first option is a new etcd that has run for less than a day.
    pub is_recent: bool,
}

/// An answer, and how to get its data.
pub(crate) struct DataOption {
    pub answer: Answer,
    /// The request that restores it, unless the volumes already hold it.
    pub restore: Option<Text>,
    /// How to accept it, for each etcd cluster that runs it.
    pub acceptances: Vec<Text>,
}

impl DataQuestion<'_> {
    /// Words the question. Its first step, which a summary shows, names every answer.
    pub(crate) fn ask(&self) -> Text {
        let mut question = text!["Decide which data you want"];
        if !self.names.is_empty() {
            question.push(text![" for ", etcd_clusters(&self.names)]);
        }
        let until = describe_time_limit(self.limit);
        question.push(text!["{until}: ", self.describe_times()]);
        if self.limit.is_none() && self.options.iter().any(|it| !it.acceptances.is_empty()) {
            question.push(text![
                ". ",
                field!(backup.accept_data),
                " keeps a new etcd that is still on the volumes, and a restore gives any other data"
            ]);
        }

        let mut options: Vec<Text> = self.options.iter().map(DataOption::describe).collect();
        if self.limit.is_some() {
            question.push(". A new etcd may be empty");
        } else if self.is_recent {
            question.push(". The new etcd has run for less than a day, and may be empty");
            options.rotate_left(1);
            // With more options, the earlier data is a question of its own.
            if options.len() == 2 {
                let earlier = options.remove(0);
                question.push(text![", so the earlier data is recommended. ", earlier]);
            }
        }
        Text::question(question, Text::from_steps(options))
    }

    /// Says where each answer's data ends. Only the operator can tell from that which one is empty.
    fn describe_times(&self) -> String {
        let mut clauses = Vec::new();
        let mut new_etcds = 0;
        for (index, option) in self.options.iter().enumerate() {
            let Answer { kind, since, time } = option.answer;
            let time = Slot::at(time).readable();
            let new_etcd = if new_etcds == 0 {
                "a new etcd that nobody accepted"
            } else {
                "an earlier one"
            };
            let clause = match kind {
                AnswerKind::NewEtcd if option.restore.is_none() => {
                    let since = Slot::at(since).readable();
                    format!("{new_etcd} began by {since} and is in use")
                }
                AnswerKind::NewEtcd => format!("{new_etcd} has points until {time}"),
                AnswerKind::LeftBehind => format!("an undo left behind writes up to {time}"),
                AnswerKind::Replaced if index == 1 => {
                    format!("the data that it replaced ends at {time}")
                }
                AnswerKind::Replaced => format!("the data before them ends at {time}"),
            };
            new_etcds += usize::from(kind == AnswerKind::NewEtcd);
            let is_last = index + 1 == self.options.len();
            let conjunction = if is_last { "and " } else { "" };
            clauses.push(format!("{conjunction}{clause}"));
        }
        clauses.join(", ")
    }
}

impl DataOption {
    fn describe(&self) -> Text {
        let mut steps = Vec::new();
        if let Some(restore) = &self.restore {
            let time = Slot::at(self.answer.time).readable();
            let data = match self.answer.kind {
                AnswerKind::NewEtcd => "new etcd's data",
                AnswerKind::LeftBehind | AnswerKind::Replaced => "data",
            };
            steps.push(text!["For the {data} until {time}, ", restore]);
        }
        if !self.acceptances.is_empty() {
            steps.push(text![
                Precondition::DataReplacedOnPurpose,
                ", accept that, which restores nothing and discards the earlier data. ",
                Text::join(&self.acceptances, ". ")
            ]);
        }
        Text::from_steps(steps)
    }
}

pub(crate) fn accept_advice(id: &EtcdClusterId) -> Text {
    let name = etcd_clusters([&id.name]);
    text!["To accept the new data of {name}, ", accept_data(id)]
}
