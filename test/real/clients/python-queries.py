"""Calls every method of python-consul's `query`, and prints what they gave as JSON.

Usage: python-queries.py PORT
"""

import json
import sys

import consul

query = consul.Consul(port=int(sys.argv[1])).query
made = query.create("${match(1)}", name="py-", regexp="^py-(.*)$", onlypassing=True, ttl="5s")["ID"]
results = {
    "listed": [each["Name"] for each in query.list()],
    "ttl": query.get(made)[0]["DNS"]["TTL"],
    "explained": query.explain("py-web")["Query"]["Service"]["Service"],
    "nearest": [each["Node"]["Node"] for each in query.execute("py-consul", near="_agent", limit=1)["Nodes"]],
    "updated": query.update(made, service="other", name="py-"),
    "service": query.execute("py-consul")["Service"],
    "deleted": query.delete(made),
    "gone": query.execute("py-consul")[1],
}
print(json.dumps(results))
