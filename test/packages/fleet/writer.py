"""Writes a key through the agent of this host ten times a second, and prints for each: name, status, monotonic microseconds."""
import itertools
import socket
import time

for number in itertools.count():
    key = f"load/{socket.gethostname()}/{number}"
    try:
        with socket.socket(socket.AF_UNIX) as agent:
            agent.connect("/run/constellation/agent.sock")
            agent.sendall(f"PUT /v1/kv/{key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx".encode())
            status = agent.recv(4096)[9:12].decode() or "closed"
    except OSError:
        status = "away"
    print(key, status, time.monotonic_ns() // 1000, flush=True)
    time.sleep(0.1)
