//! Adds `PresignedUrl` to a `CopySnapshot` request, as botocore does and the Rust SDK does not.
//!
//! The API reference calls it deprecated, but EC2 has ignored `KmsKeyId` without it
//! (aws-sdk-js-v3#4629, cluster-api-provider-aws#2203). The URL contains the session token.

use std::io;
use std::time::Duration;

use aws_credential_types::Credentials;
use aws_sdk_ec2::config::http::HttpRequest;
use aws_sdk_ec2::error::BoxError;
use aws_sigv4::http_request::{
    SignableBody, SignableRequest, SignatureLocation, SigningSettings, sign,
};
use aws_sigv4::sign::v4::SigningParams;
use form_urlencoded::Serializer;
use jiff::Timestamp;

/// How long the URL is valid, which is botocore's default.
const URL_LIFETIME: Duration = Duration::from_hours(1);

/// Signs a copy request for the region of its original.
pub(super) struct CopyPresigner {
    pub credentials: Credentials,
    pub source_region: String,
    pub destination_region: String,
    pub now: Timestamp,
}

impl CopyPresigner {
    /// Adds `DestinationRegion` and the URL to the serialized request. The URL thus repeats exactly
    /// the request's parameters.
    pub(super) fn add_url(&self, mut request: HttpRequest) -> io::Result<HttpRequest> {
        let serialized = String::from_utf8_lossy(request.body().bytes().unwrap_or_default());
        let parameters = Serializer::new(serialized.into_owned())
            .append_pair("DestinationRegion", &self.destination_region)
            .finish();
        let url = self
            .sign_url(request.uri(), &parameters)
            .map_err(io::Error::other)?;
        let body = Serializer::new(parameters)
            .append_pair("PresignedUrl", &url)
            .finish();
        request
            .headers_mut()
            .insert("content-length", body.len().to_string());
        *request.body_mut() = body.into();
        Ok(request)
    }

    fn sign_url(&self, endpoint: &str, parameters: &str) -> Result<String, BoxError> {
        // A copy stays in its partition, where EC2's endpoints differ only in the region.
        let endpoint = endpoint.replace(&self.destination_region, &self.source_region);
        let url = format!("{endpoint}?{parameters}");

        let mut settings = SigningSettings::default();
        settings.signature_location = SignatureLocation::QueryParams;
        settings.expires_in = Some(URL_LIFETIME);
        let identity = self.credentials.clone().into();
        let signing = SigningParams::builder()
            .identity(&identity)
            .region(&self.source_region)
            .name("ec2")
            .time(self.now.into())
            .settings(settings)
            .build()?;
        let no_headers = std::iter::empty();
        let request = SignableRequest::new("GET", &url, no_headers, SignableBody::Bytes(&[]))?;
        let signed = sign(request, &signing.into())?;
        let signature = Serializer::new(String::new())
            .extend_pairs(signed.output().params())
            .finish();
        Ok(format!("{url}&{signature}"))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    const PARAMETERS: &str = "Action=CopySnapshot\
        &Version=2016-11-15\
        &SourceRegion=eu-central-1\
        &SourceSnapshotId=snap-1\
        &Description=copy%3Da%2Fb%20c\
        &Encrypted=true\
        &KmsKeyId=arn%3Aaws%3Akms%3Aeu-west-1%3A123456789012%3Akey%2F1\
        &TagSpecification.1.ResourceType=snapshot\
        &TagSpecification.1.Tag.1.Key=team\
        &TagSpecification.1.Tag.1.Value=%C3%BC%2B%2A~%26%25\
        &TagSpecification.1.Tag.2.Key=empty\
        &TagSpecification.1.Tag.2.Value=";
    /// What botocore 1.44.5 appended to them in its URL, with the same credentials and time.
    const ADDED_BY_BOTOCORE: &str = "DestinationRegion=eu-west-1\
        &X-Amz-Algorithm=AWS4-HMAC-SHA256\
        &X-Amz-Credential=AKIDEXAMPLE%2F20270103%2Feu-central-1%2Fec2%2Faws4_request\
        &X-Amz-Date=20270103T103000Z\
        &X-Amz-Expires=3600\
        &X-Amz-SignedHeaders=host\
        &X-Amz-Security-Token=to%2Fken%2B%3D\
        &X-Amz-Signature=239bd7c4d7b8be8deae076ebaf25a4ad57edb616ffbf2a1ac69f85b22ea50dc3";

    /// The order of the parameters is not signed, and differs from botocore's.
    fn decode(query: &[u8]) -> BTreeMap<String, String> {
        form_urlencoded::parse(query).into_owned().collect()
    }

    #[test]
    fn url_equals_that_of_botocore() {
        let token = Some("to/ken+=".to_owned());
        let presigner = CopyPresigner {
            credentials: Credentials::new("AKIDEXAMPLE", "secret", token, None, "test"),
            source_region: "eu-central-1".to_owned(),
            destination_region: "eu-west-1".to_owned(),
            now: "2027-01-03T10:30:00Z".parse().unwrap(),
        };
        let mut request = HttpRequest::new(PARAMETERS.into());
        request
            .set_uri("https://ec2.eu-west-1.amazonaws.com/")
            .unwrap();

        let request = presigner.add_url(request).unwrap();

        let sent = decode(request.body().bytes().unwrap());
        let (endpoint, query) = sent["PresignedUrl"].split_once('?').unwrap();
        assert_eq!(endpoint, "https://ec2.eu-central-1.amazonaws.com/");
        let expected = format!("{PARAMETERS}&{ADDED_BY_BOTOCORE}");
        assert_eq!(decode(query.as_bytes()), decode(expected.as_bytes()));
    }
}
