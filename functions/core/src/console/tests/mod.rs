mod account;
mod findings;
mod hostile;
mod sizes;
mod views;
