//! The executable that Lambda starts. It runs the function that the environment selects.
//!
//! It has its own package, because this package's optimization level governs the final
//! whole-program optimization. It is optimized for speed, and most other crates for size.

fn main() -> Result<(), etcd_backup_lambda::Error> {
    if !etcd_backup_lambda::is_on_lambda() {
        return Err("AWS_LAMBDA_RUNTIME_API is not set. Outside Lambda, use `etcd-backup`".into());
    }
    etcd_backup_lambda::serve()
}
