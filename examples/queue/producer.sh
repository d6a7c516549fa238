#!/bin/bash
# Appends its first argument as a job. See docs/guides/languages.md.
printf '%s\n' "$1" >> mnt/topics/jobs/all
