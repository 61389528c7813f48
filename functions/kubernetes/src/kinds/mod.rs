//! What an object is: its kind and name, what is special about that kind, and who made it.

pub(crate) mod helm;
pub(crate) mod identity;
pub(crate) mod origin;
pub(crate) mod pauses;
pub(crate) mod references;
pub(crate) mod table;
