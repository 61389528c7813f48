//! Reads single fields of a kubeconfig as Go does.

use std::fs;
use std::path::MAIN_SEPARATOR;

use base64::engine::{GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine as _, alphabet};
use etcd_backup_contract::error::InvalidInput;

/// Go's `StdEncoding` does not look at the bits that are left over at the end.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
);

/// To Go, an empty text is the same as none.
pub(super) fn given(text: Option<&str>) -> Option<&str> {
    text.filter(|text| !text.is_empty())
}

/// The same for a path. `kube` has put the kubeconfig's folder before it, even if it was empty.
pub(super) fn given_path(path: Option<&str>) -> Option<&str> {
    given(path).filter(|path| !path.ends_with(MAIN_SEPARATOR))
}

/// The contents of the field `<field>-data`, or of the file that `<field>` names.
pub(super) fn data_or_file(
    field: &str,
    data: Option<&str>,
    path: Option<&str>,
) -> Result<Option<Vec<u8>>, InvalidInput> {
    match (given(data), given_path(path)) {
        (None, None) => Ok(None),
        (Some(_), Some(_)) => {
            Err(format!("it has both `{field}` and `{field}-data`. Remove one").into())
        }
        (Some(data), None) => match BASE64.decode(data.replace(['\r', '\n'], "")) {
            Ok(contents) => Ok(Some(contents)),
            Err(_) => Err(format!("its `{field}-data` is not valid base64").into()),
        },
        // The error does not quote the path: somebody may have put the key itself there.
        (None, Some(path)) => match fs::read(path) {
            Ok(contents) => Ok(Some(contents)),
            Err(error) => Err(format!("its `{field}` file cannot be read: {error}").into()),
        },
    }
}
