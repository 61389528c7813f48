//! The executable that Lambda starts. It runs the function that the environment selects.
//!
//! It has its own package, because this package's optimization level governs the final
//! whole-program optimization. At the level used for the other crates, the binary would be twice as
//! large.

fn main() -> Result<(), etcd_backup_lambda::Error> {
    if !etcd_backup_lambda::is_on_lambda() {
        return Err("AWS_LAMBDA_RUNTIME_API is not set. Outside Lambda, use `etcd-backup`".into());
    }
    etcd_backup_lambda::serve()
}
