# Four replicas that each generate their own keys and share only public descriptions. See docs/operate/containers.md.
x-replica: &replica
  image: loyalkv
  environment:
    FOUNDERS: org-a org-b org-c org-d
    GOVERNANCE: --governed
    # With "true", the first start creates an ungoverned cluster that allows fault injection. Never in production.
    EXPERIMENTS: "${LOYAL_EXPERIMENTS:-false}"
    SHARED: /shared
  init: true
  read_only: true
  cap_drop: [ALL]
  restart: unless-stopped
  stop_grace_period: 1m

services:
  org-a:
    <<: *replica
    command: [run-replica, org-a]
    volumes: ["org-a:/var/lib/loyalkv", "shared:/shared"]
  org-b:
    <<: *replica
    command: [run-replica, org-b]
    volumes: ["org-b:/var/lib/loyalkv", "shared:/shared"]
  org-c:
    <<: *replica
    command: [run-replica, org-c]
    volumes: ["org-c:/var/lib/loyalkv", "shared:/shared"]
  org-d:
    <<: *replica
    command: [run-replica, org-d]
    volumes: ["org-d:/var/lib/loyalkv", "shared:/shared"]
  # A spare replica that is not in FOUNDERS. It waits until a membership change adds it.
  org-e:
    <<: *replica
    profiles: [spare]
    command: [run-replica, org-e]
    volumes: ["org-e:/var/lib/loyalkv", "shared:/shared"]

volumes: {org-a: {}, org-b: {}, org-c: {}, org-d: {}, org-e: {}, shared: {}}
