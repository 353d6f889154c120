"""Does the work of a client with a token again and again, and prints a dot for each round. The first failure ends it.

Usage: rounds.py application|tooz PORT, with the secret on standard input.
"""

import sys
import uuid

port, token = int(sys.argv[2]), sys.stdin.read()


def application(name):
    import consul

    client = consul.Consul(port=port, token=token)
    if consul.__version__ == "0.7.1":
        # It forgets the token in some calls.
        client.http.session.headers["X-Consul-Token"] = token
    key = "shop/" + name
    session = client.session.create(ttl=60)
    assert client.kv.put(key, "v", acquire=session)
    index, _ = client.kv.get(key)
    assert client.kv.get(key, index=index, wait="20ms")[1]["Session"] == session
    assert key in client.kv.get("shop/", keys=True)[1]
    assert client.session.renew(session)
    assert client.kv.delete(key)
    assert client.session.destroy(session)
    assert client.agent.service.register("shop", service_id=name, check=consul.Check.ttl("60s"))
    assert client.agent.check.ttl_pass("service:" + name)
    assert len(client.health.service("db", passing=True)[1]) == 1
    assert client.agent.service.deregister(name)


def tooz(name):
    from tooz import coordination

    name = name.encode()
    coordinator = coordination.get_coordinator("consul://127.0.0.1:%d?acl_token=%s" % (port, token), name)
    coordinator.start()
    coordinator.create_group(name).get()
    coordinator.join_group(name).get()
    assert coordinator.get_members(name).get() == {name}
    with coordinator.get_lock(b"lock-" + name):
        coordinator.heartbeat()
    coordinator.leave_group(name).get()
    coordinator.delete_group(name).get()
    coordinator.stop()


while True:
    {"application": application, "tooz": tooz}[sys.argv[1]](uuid.uuid4().hex)
    print(".", end="", flush=True)
