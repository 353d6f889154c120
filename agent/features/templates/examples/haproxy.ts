/** A whole configuration. */
export const HAPROXY = String.raw`{%- comment %}
  Publishes each service with a tag proxy.host=NAME under that host name, and no other service.
  Port 80 may be Traefik's. Set listen to a free port only: else HAProxy rejects this and every later reload,
  though systemctl reports success.

  constellation template THIS_FILE --out /etc/haproxy/haproxy.cfg \
    --check 'haproxy -c -q -f {}' -- systemctl try-reload-or-restart haproxy
{%- endcomment %}
{%- assign listen = ":8880" %}
{%- assign sites = services | sites: "proxy.host" -%}
# Written by constellation template. Changes to this file are lost.

global
    user haproxy
    group haproxy
    hard-stop-after 10m

defaults
    mode http
    balance roundrobin
    retries 3
    option redispatch 1
    timeout connect 2s
    timeout http-request 10s
    timeout client 60s
    timeout server 60s
    timeout tunnel 1h

frontend sites
    bind {{ listen }}
    http-request set-header X-Forwarded-For %[src]
    http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)]
    http-request set-var(txn.host) req.hdr(host),field(1,:),lower
    {%- for site in sites %}
    use_backend site_{{ site.host | identifier }} if { var(txn.host) -m str {{ site.host }} }
    {%- endfor %}
    default_backend unknown

backend unknown
    http-request return status 404
{%- for site in sites %}

backend site_{{ site.host | identifier }}
    {%- for instance in site.instances %}
    server at_{{ instance.endpoint | identifier }} {{ instance.endpoint }} weight {{ instance.weight | at_most: 256 }}
    {%- endfor %}
{%- endfor %}
`
