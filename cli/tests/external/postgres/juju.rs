//! Juju's API during failures of the servers and of the database.

mod slow {
    use support::{Database, Server};

    use crate::common::juju_failover::{SETTINGS, Trial, lasting_outage};

    #[test]
    fn agents_outlast_pauses_ten_kills_and_a_restart_of_the_database() {
        let mut database = Database::start().unwrap();
        let mut trial = Trial::start([(); 3].map(|()| Server::start_on_store(&database.url(), &SETTINGS)));
        trial.pause_majorities();
        for _ in 0..10 {
            trial.kill_leader();
        }
        database.crash().unwrap();
        database.restart().unwrap();
        trial.check();
        trial.finish();
    }

    #[test]
    fn lasting_outage_ends_calls_and_connections() {
        let mut database = Database::start().unwrap();
        let servers = [Server::start_on_store(&database.url(), &SETTINGS)];
        lasting_outage(&servers, || database.crash().unwrap());
    }
}
