// Appends its first argument as a job. See docs/guides/languages.md.
import { appendFile } from 'node:fs/promises';

const record = JSON.stringify({ value: process.argv[2] });
await appendFile('mnt/topics/jobs/all.json', `${record}\n`);
