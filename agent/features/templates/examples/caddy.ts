/** A whole Caddyfile. */
export const CADDY = String.raw`{%- comment %}
  Publishes each service with a tag proxy.host=NAME under that host name, and no other service.
  It serves plain HTTP, and ignores weights. Sites that you add with a name of their own come first.
  Port 80 may be Traefik's. Set listen to a free port only.

  constellation template THIS_FILE --out /etc/caddy/Caddyfile \
    --check 'caddy validate --adapter caddyfile --config {}' -- systemctl try-reload-or-restart caddy
{%- endcomment %}
{%- assign listen = ":8880" %}
{%- assign sites = services | sites: "proxy.host" -%}
# Written by constellation template. Changes to this file are lost.

{{ listen }} {
	{%- for site in sites %}
	@site_{{ site.host | identifier }} host {{ site.host }}
	handle @site_{{ site.host | identifier }} {
		{%- if site.instances.size > 0 %}
		reverse_proxy {
			{%- for instance in site.instances %}
			to {{ instance.endpoint }}
			{%- endfor %}
			lb_policy round_robin
			lb_retries 5
			transport http {
				dial_timeout 2s
			}
		}
		{%- else %}
		respond 503
		{%- endif %}
	}
	{%- endfor %}
	handle {
		respond 404
	}
}
`
