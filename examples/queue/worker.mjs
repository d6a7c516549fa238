// Processes the jobs of a queue. See docs/guides/languages.md.
import { appendFile, readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';

const queue = 'mnt/groups/workers';

async function work(job) {
  const value = job.value_base64
    ? Buffer.from(job.value_base64, 'base64')
    : job.value;
  // Await your job here. If it throws, the job is retried.
  console.log(`done ${value}`);
}

async function handle(job) {
  const id = `${job.topic} ${job.partition} ${job.offset} lease=${job.lease}`;
  try {
    await work(job);
  } catch (error) {
    const reason = JSON.stringify(inspect(error).slice(0, 200));
    await appendFile(`${queue}/ack`, `release ${id} reason=${reason}\n`);
    return;
  }
  await appendFile(`${queue}/ack`, `accept ${id}\n`);
}

let stop = false;
process.on('SIGTERM', () => {
  stop = true;
});

while (!stop) {
  try {
    const lines = await readFile(`${queue}/topics/jobs@take=1,wait=1s`, 'utf8');
    for (const line of lines.split('\n').filter(Boolean)) {
      await handle(JSON.parse(line));
    }
  } catch (error) {
    // No broker is running, or the lease has expired.
    console.error(error.message);
    await sleep(500);
  }
}
