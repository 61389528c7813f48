//! Shortens the message of a denied call, so that its first words name the action and the policy.
//!
//! EC2's message runs to about 1,000 characters. It begins with two sentences about the caller, and
//! most of the rest is an encoded form for `aws sts decode-authorization-message`.

const ENCODED_PREFIX: &str = "Encoded authorization failure message: ";

/// Splits a message into its readable part and the encoded form, if it has one.
pub(super) fn split_encoded(message: &str) -> (&str, Option<&str>) {
    match message.split_once(ENCODED_PREFIX) {
        Some((readable, encoded)) => (readable.trim_end(), Some(encoded)),
        None => (message, None),
    }
}

/// Returns the readable part of a message. If it is a denial that names a policy, that comes first.
pub(super) fn shorten(message: &str) -> String {
    let (readable, _) = split_encoded(message);
    policy_first(readable).unwrap_or_else(|| readable.to_owned())
}

/// Reorders a denial in the format of the IAM User Guide, "Troubleshoot access denied error
/// messages".
fn policy_first(message: &str) -> Option<String> {
    let (_, denial) = message.split_once("User: ")?;
    let (caller, denial) = denial.split_once(" is not authorized to perform: ")?;
    let reason_start = denial
        .find(" because ")
        .or(denial.find(" with an explicit deny "))?;
    let (request, reason) = denial.split_at(reason_start);
    let reason = reason.trim().trim_end_matches('.');
    Some(match request.split_once(" on resource: ") {
        Some((action, resource)) => {
            format!("{action} is denied {reason} (to {caller}, on {resource})")
        }
        None => format!("{request} is denied {reason} (to {caller})"),
    })
}

#[cfg(test)]
mod tests {
    use super::shorten;

    #[test]
    fn denial_begins_with_action_and_policy() {
        for (message, expected) in [
            (
                "You are not authorized to perform this operation. User: arn:me is not authorized \
                 to perform: ec2:CreateTags on resource: arn:it with an explicit deny in a service \
                 control policy. Encoded authorization failure message: abc",
                "ec2:CreateTags is denied with an explicit deny in a service control policy (to \
                 arn:me, on arn:it)",
            ),
            (
                "User: arn:me is not authorized to perform: s3:ListBucket because no session \
                 policy allows the s3:ListBucket action",
                "s3:ListBucket is denied because no session policy allows the s3:ListBucket action \
                 (to arn:me)",
            ),
            (
                "You are not authorized to perform this operation. Encoded authorization failure \
                 message: abc",
                "You are not authorized to perform this operation.",
            ),
            ("Access Denied", "Access Denied"),
        ] {
            assert_eq!(shorten(message), expected);
        }
    }
}
