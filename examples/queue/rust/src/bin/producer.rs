// Appends its first argument as a job. See docs/guides/languages.md.
use std::io::{self, Write};
use std::{env, fs::File};

use serde_json::json;

fn main() -> io::Result<()> {
    let value = env::args().nth(1).expect("usage: producer JOB");
    let record = json!({ "value": value });
    let mut topic = File::options().append(true).open("mnt/topics/jobs/all.json")?;
    topic.write_all(format!("{record}\n").as_bytes())?;
    topic.sync_data()
}
