/** A fragment for the `http` block. */
export const NGINX = String.raw`{%- comment %}
  Publishes each service with a tag proxy.host=NAME under that host name, and no other service.
  Port 80 may be Traefik's. Set listen to a free port only: else nginx rejects this and every later reload,
  though systemctl reports success.

  constellation template THIS_FILE --out /etc/nginx/conf.d/constellation.conf \
    --check 'nginx -t -q -c {}' --included-by /etc/nginx/nginx.conf -- systemctl try-reload-or-restart nginx
{%- endcomment %}
{%- assign listen = "8880" %}
{%- assign sites = services | sites: "proxy.host" -%}
# Written by constellation template. Changes to this file are lost.

map $http_upgrade $constellation_connection {
    default upgrade;
    ""      "";
}

# Without a default_server, nginx gives unknown names to the first server. That must not be a service.
server {
    listen {{ listen }};
    server_name unknown.invalid;
    return 404;
}
{%- for site in sites %}
{%- assign upstream = site.host | identifier | prepend: "site_" %}
{%- if site.instances.size > 0 %}

upstream {{ upstream }} {
    {%- # Health checks decide. With max_fails, one URL that crashes would take every instance out. %}
    {%- for instance in site.instances %}
    server {{ instance.endpoint }} weight={{ instance.weight | at_most: 1000 }} max_fails=0;
    {%- endfor %}
    keepalive 16;
}
{%- endif %}

server {
    listen {{ listen }};
    {%- # A pattern has no bound on its length, and yields to the names of your own servers. %}
    server_name "~^{{ site.host | replace: ".", "[.]" }}$";
    location / {
        {%- if site.instances.size > 0 %}
        proxy_pass http://{{ upstream }};
        proxy_http_version 1.1;
        proxy_connect_timeout 2s;
        proxy_set_header Host $host;
        proxy_set_header Upgrade $http_upgrade;
        proxy_set_header Connection $constellation_connection;
        proxy_set_header X-Forwarded-For $remote_addr;
        proxy_set_header X-Forwarded-Proto $scheme;
        {%- else %}
        return 503;
        {%- endif %}
    }
}
{%- endfor %}
`
