//! The edge to Kubernetes: it answers the questions of a survey, and sends the calls of a run.

mod kubeconfig;
mod retry;
mod transport;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use etcd_backup_kubernetes::undelete::{
    Address, Call, Collection, Permission, Question, Refused, Resource, Seen,
};
use etcd_backup_kubernetes::{Kind, json};
use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::APIResource;
use kube::api::{
    ApiResource, DynamicObject, GetParams, ListParams, Patch, PatchParams, PostParams,
};
use kube::core::{GroupVersion, Request, Resource as _, request};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

pub(crate) use self::retry::Failure;
use self::retry::{ANSWERING, patience, pause, told};

/// How many calls are under way at once.
pub(crate) const AT_ONCE: usize = 16;
/// How many objects a page of a list has.
const PAGE: u32 = 500;
/// The pause before a controller is asked again.
const POLL: Duration = Duration::from_millis(200);

type Built = Result<http::Request<Vec<u8>>, request::Error>;

/// The API server of a context.
pub(crate) struct Cluster {
    client: kube::Client,
    /// The name of the context.
    pub(crate) context: String,
    /// The address of the server.
    pub(crate) server: String,
    has_answered: Cell<bool>,
}

/// The answer to a [`Question`].
enum Learnt {
    Resources(String, Vec<Resource>),
    Metadata(Collection, BTreeSet<String>, Vec<Value>),
    Object(Address, Option<Value>),
}

impl Cluster {
    /// Reads the kubeconfig, and makes no call yet.
    pub(crate) async fn of(file: Option<&Path>, context: Option<&str>) -> Result<Self, String> {
        let (context, config) = kubeconfig::load(file, context).await?;
        let client = transport::client(&config)
            .map_err(|error| format!("the context `{context}`: {}", told(&*error)))?;
        let proxy = config
            .proxy_url
            .as_ref()
            .and_then(http::Uri::host)
            .map(|host| format!(" behind the proxy {host}"))
            .unwrap_or_default();
        let url = &config.cluster_url;
        let port = url
            .port()
            .map(|port| format!(":{port}"))
            .unwrap_or_default();
        Ok(Self {
            client,
            context,
            server: format!("{}{port}{proxy}", url.host().unwrap_or_default()),
            has_answered: Cell::new(false),
        })
    }

    /// Asks for the version of Kubernetes, and for its groups.
    pub(crate) async fn introduce(&self) -> Result<Seen, Failure> {
        let version = self
            .patiently(false, || self.client.apiserver_version())
            .await?;
        let minor = version
            .git_version
            .split('.')
            .nth(1)
            .and_then(|minor| minor.parse().ok());
        let minor = minor.ok_or_else(|| {
            Failure::Down(format!(
                "its version is `{}`, and none of Kubernetes",
                version.git_version
            ))
        })?;
        let groups = self
            .patiently(false, || self.client.list_api_groups())
            .await?
            .groups;
        let versions = groups
            .into_iter()
            .flat_map(|group| group.versions)
            .map(|version| version.group_version);
        Ok(Seen::new(
            minor,
            ["v1".to_owned()].into_iter().chain(versions),
        ))
    }

    /// Finds the answers.
    pub(crate) async fn ask(
        &self,
        questions: Vec<Question>,
        seen: &mut Seen,
    ) -> Result<(), Failure> {
        let mut answers = stream::iter(questions)
            .map(|question| self.answer(question))
            .buffer_unordered(AT_ONCE);
        while let Some(learnt) = answers.try_next().await? {
            match learnt {
                Learnt::Resources(version, resources) => seen.learn_resources(version, resources),
                Learnt::Metadata(collection, names, found) => {
                    seen.learn_metadata(collection, names, &found)
                }
                Learnt::Object(address, object) => seen.learn_object(address, object),
            }
        }
        Ok(())
    }

    async fn answer(&self, question: Question) -> Result<Learnt, Failure> {
        Ok(match question {
            Question::Resources(version) => {
                let resources = unless_absent(self.resources(&version).await)?.unwrap_or_default();
                Learnt::Resources(version, resources)
            }
            Question::Metadata(collection, names) => {
                let found =
                    unless_absent(self.metadata(&collection, &names).await)?.unwrap_or_default();
                Learnt::Metadata(collection, names, found)
            }
            Question::Object(address) => {
                let object = unless_absent(self.send(&Call::Read(address.clone())).await)?;
                Learnt::Object(address, object)
            }
        })
    }

    async fn resources(&self, version: &str) -> Result<Vec<Resource>, Failure> {
        let listed = if version.contains('/') {
            self.patiently(false, || self.client.list_api_group_resources(version))
                .await?
        } else {
            self.patiently(false, || self.client.list_core_api_resources(version))
                .await?
        };
        let resource = |APIResource { kind, name, .. }: &APIResource| Resource {
            kind: Kind {
                api_version: version.to_owned(),
                kind: kind.clone(),
            },
            plural: name.clone(),
            has_status: listed
                .resources
                .iter()
                .any(|other| other.name.strip_suffix("/status") == Some(name)),
        };
        Ok(listed
            .resources
            .iter()
            .filter(|one| !one.name.contains('/'))
            .map(resource)
            .collect())
    }

    /// Those of the objects with these names. The others are dropped page by page.
    async fn metadata(
        &self,
        collection: &Collection,
        names: &BTreeSet<String>,
    ) -> Result<Vec<Value>, Failure> {
        let (mut found, mut next) = (Vec::new(), ListParams::default().limit(PAGE));
        loop {
            let mut page = self
                .request(path(collection).list_metadata(&next), false)
                .await?;
            let is_named = |one: &Value| {
                one["metadata"]["name"]
                    .as_str()
                    .is_some_and(|name| names.contains(name))
            };
            let items = page
                .get_mut("items")
                .and_then(Value::as_array_mut)
                .map(std::mem::take);
            found.extend(items.into_iter().flatten().filter(is_named));
            match page["metadata"]["continue"]
                .as_str()
                .filter(|token| !token.is_empty())
            {
                Some(token) => next = next.continue_token(token),
                None => return Ok(found),
            }
        }
    }

    /// Those of the permissions that the caller lacks. Asking for them stores nothing.
    pub(crate) async fn lacking(
        &self,
        permissions: BTreeSet<Permission>,
    ) -> Result<Vec<Permission>, Failure> {
        let reviews = Request::new("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews");
        let lacks = async |permission: Permission| {
            let Permission {
                namespace,
                group,
                resource,
                subresource,
                verb,
            } = &permission;
            let asked = json!({"namespace": namespace, "group": group, "resource": resource, "subresource": subresource, "verb": verb});
            let review = json!({"spec": {"resourceAttributes": asked}}).to_string();
            let answer = self
                .request(reviews.create(&PostParams::default(), review.into()), false)
                .await?;
            Ok((answer["status"]["allowed"] != true).then_some(permission))
        };
        stream::iter(permissions)
            .map(lacks)
            .buffered(AT_ONCE)
            .try_filter_map(async |lacking| Ok(lacking))
            .try_collect()
            .await
    }

    /// Makes a call, and returns the object as it is afterwards.
    pub(crate) async fn send(&self, call: &Call) -> Result<Value, Failure> {
        let post = |manager: &str| PostParams {
            field_manager: Some(manager.to_owned()),
            dry_run: false,
        };
        let patch = |manager: &str| PatchParams {
            field_manager: Some(manager.to_owned()),
            ..PatchParams::default()
        };
        if let Call::Poll(_) = call {
            sleep(POLL).await;
        }
        let request = match call {
            Call::Read(at) | Call::Poll(at) => {
                path(&at.collection).get(&at.name, &GetParams::default())
            }
            Call::Create(collection, by, json) => path(collection).create(&post(by), json.clone()),
            Call::Replace(at, by, json) => {
                path(&at.collection).replace(&at.name, &post(by), json.clone())
            }
            Call::Patch(at, by, change) => {
                path(&at.collection).patch(&at.name, &patch(by), &Patch::Merge(change))
            }
            Call::PatchStatus(at, by, change) => path(&at.collection).patch_subresource(
                "status",
                &at.name,
                &patch(by),
                &Patch::Merge(change),
            ),
        };
        self.request(request, matches!(call, Call::Create(..)))
            .await
    }

    /// `kube`'s own reader of JSON stops at 128 levels, and logs what it cannot read.
    async fn request(&self, request: Built, is_create: bool) -> Result<Value, Failure> {
        let unfit = |error: request::Error| Refused {
            code: 400,
            message: error.to_string(),
            fields: Vec::new(),
        };
        let request = request.map_err(|error| Failure::Refused(unfit(error)))?;
        let text = self
            .patiently(is_create, || self.client.request_text(request.clone()))
            .await?;
        json::parse_within(text.as_bytes(), 2 * json::DEEPEST)
            .map_err(|why| Failure::Down(format!("its response cannot be read: {why}")))
    }

    async fn patiently<T, F>(&self, is_create: bool, attempt: impl Fn() -> F) -> Result<T, Failure>
    where
        F: Future<Output = kube::Result<T>>,
    {
        let (mut since, mut attempts) = (None, 0);
        loop {
            let failure = match timeout(ANSWERING, attempt()).await {
                Ok(Ok(answer)) => {
                    self.has_answered.set(true);
                    return Ok(answer);
                }
                Ok(Err(error)) => Failure::from(error),
                Err(_) => Failure::Down(format!(
                    "it has not responded for {} s",
                    ANSWERING.as_secs()
                )),
            };
            if since.get_or_insert_with(Instant::now).elapsed()
                >= patience(&failure, is_create, self.has_answered.get())
            {
                return Err(failure.at_last());
            }
            sleep(pause(attempts)).await;
            attempts += 1;
        }
    }
}

fn path(
    Collection {
        resource: Resource { kind, plural, .. },
        namespace,
    }: &Collection,
) -> Request {
    let (group, version) = kind
        .api_version
        .split_once('/')
        .unwrap_or(("", &kind.api_version));
    let resource = ApiResource::from_gvk_with_plural(
        &GroupVersion::gv(group, version).with_kind(&kind.kind),
        plural,
    );
    Request::new(DynamicObject::url_path(&resource, namespace.as_deref()))
}

fn unless_absent<T>(answer: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match answer {
        Err(Failure::Refused(Refused {
            code: Refused::NOT_FOUND,
            ..
        })) => Ok(None),
        answer => answer.map(Some),
    }
}
