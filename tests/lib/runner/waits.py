"""Waiting for what happens, instead of looking again after a while. For the programs that run
tests; cases have t.py."""
import ctypes
import os
import select

SYS_PIDFD_OPEN = 434  # on every architecture
libc = ctypes.CDLL(None, use_errno=True)


def pidfd_open(pid, flags=0):
    """A Python that was built with old kernel headers, such as conda's, lacks os.pidfd_open()."""
    fd = libc.syscall(SYS_PIDFD_OPEN, pid, flags)
    if fd < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return fd


def reap_timed(process):
    """Waits for a Popen, and returns its CPU seconds. They include the descendants that were waited
    for, and so omit orphans."""
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    return usage.ru_utime + usage.ru_stime


def has_exited(process):
    """Unlike poll(), this leaves the process to reap_timed()."""
    return bool(os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT))


def record_time(path, layer, name, wall_s, cpu_s):
    if path:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "a", encoding="utf-8") as f:
            f.write(f"{layer}\t{name}\t{wall_s:.1f}\t{cpu_s:.1f}\n")


def cpu_ticks():
    """Returns the machine's user, nice, system, idle and iowait time."""
    with open("/proc/stat", encoding="utf-8") as f:
        return [int(n) for n in f.readline().split()[1:6]]


class Changes:
    """Sees processes end and mounts come and go, from its making on: look at the state after it was
    made, and wait() misses nothing."""

    def __init__(self):
        self.mounts = os.open("/proc/self/mountinfo", os.O_RDONLY | os.O_CLOEXEC)

    def wait(self, pids, limit_s, *fds):
        """Until one of these processes ends (or has ended), a mount comes or goes, one of the
        descriptors can be read, or the time is over."""
        pidfds = []
        poll = select.poll()
        poll.register(self.mounts, select.POLLPRI)  # proc(5): as mount points change
        for fd in fds:
            poll.register(fd, select.POLLIN)
        try:
            for pid in pids:
                pidfds.append(pidfd_open(pid))
                poll.register(pidfds[-1], select.POLLIN)
            poll.poll(max(limit_s, 0) * 1000)
        except ProcessLookupError:
            pass  # It has ended.
        finally:
            for fd in pidfds:
                os.close(fd)

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        os.close(self.mounts)
