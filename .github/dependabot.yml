version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    groups:
      minor: { update-types: [minor, patch] }
  - package-ecosystem: pip
    directories: [/integrations/celery, /test/clients]
    schedule: { interval: monthly }
  - package-ecosystem: gomod
    directories: [/examples/grpc, /examples/libraries, /test/clients]
    schedule: { interval: monthly }
  - package-ecosystem: docker
    directory: /
    schedule: { interval: monthly }
  - package-ecosystem: maven
    directories: [/examples/spring, /test/clients]
    schedule: { interval: monthly }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
