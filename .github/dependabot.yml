version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    groups:
      minor: { update-types: [minor, patch] }
    ignore:
      # From 2.12 on, it refuses strings with invalid UTF-8, which released versions of Warren accept.
      - dependency-name: '@bufbuild/proto*'
      # The types of the oldest supported Node.js.
      - dependency-name: '@oldest-types/node'
        update-types: ['version-update:semver-major']
      # From 9 on, it needs Node.js 22, and the npm package of Warren runs on 20.
      - dependency-name: ldapts
        update-types: ['version-update:semver-major']
  - package-ecosystem: maven
    directory: /examples/spring
    schedule: { interval: monthly }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
