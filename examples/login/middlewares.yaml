login:
  forwardAuth:
    address: http://oauth2-proxy:4180/
    # These headers tell the application who has signed in. Traefik replaces those that a visitor sends,
    # and `aliasHeadersStrategy: delete` on its entry points removes other spellings, such as X_Auth_Request_User.
    authResponseHeaders: [X-Auth-Request-User, X-Auth-Request-Email]
