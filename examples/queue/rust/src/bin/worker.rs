// Processes the jobs of a queue. See docs/guides/languages.md.
use std::fs::{self, File};
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use serde::Deserialize;
use signal_hook::consts::SIGTERM;

const QUEUE: &str = "mnt/groups/workers";

#[derive(Deserialize)]
struct Job {
    topic: String,
    partition: u32,
    offset: u64,
    lease: String,
    value: Option<String>,
    value_base64: Option<String>,
}

fn work(job: &Job) {
    println!("done {:?} {:?}", job.value, job.value_base64); // Your job goes here.
}

fn poll() -> io::Result<()> {
    let lines = fs::read_to_string(format!("{QUEUE}/topics/jobs@take=1,wait=1s"))?;
    for line in lines.lines() {
        let job: Job = serde_json::from_str(line)?;
        work(&job);
        let mut ack = File::options().append(true).open(format!("{QUEUE}/ack"))?;
        writeln!(
            ack,
            "accept {} {} {} lease={}",
            job.topic, job.partition, job.offset, job.lease
        )?;
    }
    Ok(())
}

fn main() -> io::Result<()> {
    let stop = Arc::new(AtomicBool::new(false));
    signal_hook::flag::register(SIGTERM, Arc::clone(&stop))?;

    while !stop.load(Ordering::Relaxed) {
        if let Err(error) = poll() {
            // No broker is running, or the lease has expired.
            eprintln!("{error}");
            thread::sleep(Duration::from_millis(500));
        }
    }
    Ok(())
}
