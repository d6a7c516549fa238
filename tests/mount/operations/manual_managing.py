#!/usr/bin/env python3
# flags: slow
# The file and HTTP commands of "Manage topics and groups" print what the page shows.
from managing_page import check_way

check_way("files")
check_way("HTTP")
