# Publishes a tag. docs/internals/releasing.md has the one-time setup, and what to do if a job fails.
# Jobs that may publish neither check out the repository nor run its dependencies.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

concurrency: release-${{ github.ref }}

# Naming the shell turns on pipefail.
defaults:
  run: { shell: bash }

jobs:
  test:
    permissions: { contents: read }
    uses: ./.github/workflows/test.yml

  all-parts:
    permissions: { contents: read }
    uses: ./.github/workflows/all-parts.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions: { contents: read }
    outputs:
      version: ${{ steps.names.outputs.version }}
      channel: ${{ steps.names.outputs.channel }}
      registry: ${{ steps.names.outputs.registry }}
    steps:
      # The channel depends on the other tags.
      - uses: actions/checkout@v6
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/install
      - run: bash deploy/ci/helm.sh >>"$GITHUB_PATH"
      - id: names
        name: Choose the channel, so that only the highest stable version becomes latest
        env:
          REGISTRY_HOST: ${{ vars.REGISTRY_HOST }}
        run: |
          registry=${REGISTRY_HOST:?set this repository variable, see docs/internals/releasing.md}/${GITHUB_REPOSITORY_OWNER,,}
          version=${GITHUB_REF_NAME#v}
          highest=$(git tag --list 'v[0-9]*' --sort=version:refname | sed '/-/d' | tail -n 1)
          case v$version in
            *-*) channel=next ;;
            "$highest") channel=latest ;;
            *) channel=release-${version%.*} ;;
          esac
          printf '%s\n' "version=$version" "channel=$channel" "registry=$registry" >>"$GITHUB_OUTPUT"
      # npm accepts provenance only if `repository` names the repository that built the package.
      - id: addresses
        name: Write this repository's addresses into the manifests and the chart
        env:
          REGISTRY: ${{ steps.names.outputs.registry }}
        run: |
          url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          fields=(repository.type=git "repository.url=git+$url.git" "bugs.url=$url/issues")
          npm pkg set "${fields[@]}"
          (cd client/package && npm pkg set "${fields[@]}" repository.directory=client/package)
          sed -i "s|^  repository: ottla$|  repository: $REGISTRY/ottla|" deploy/helm/ottla/values.yaml
      - id: release
        name: Build and try the release, unless the tag differs from the committed version
        run: npm run release -- "${GITHUB_REF_NAME#v}" --frozen --out "$RUNNER_TEMP/release"
      - uses: actions/upload-artifact@v7
        with: { name: release, path: "${{ runner.temp }}/release", if-no-files-found: error, overwrite: true }
      - name: Build and try the image
        run: |
          docker build --file deploy/Dockerfile --tag ottla --label "org.opencontainers.image.revision=$GITHUB_SHA" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" .
          docker run --rm ottla --version | grep --fixed-strings "${GITHUB_REF_NAME#v}"
          docker save --output "$RUNNER_TEMP/image.tar" ottla
      - uses: actions/upload-artifact@v7
        with: { name: image, path: "${{ runner.temp }}/image.tar", if-no-files-found: error, overwrite: true }

  build-site:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions: { contents: read, pages: read }
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - uses: ./.github/actions/install
      - id: pages
        uses: actions/configure-pages@v6
      - env:
          BASE: ${{ steps.pages.outputs.base_path }}
        run: npm run docs -- --base "$BASE"
      - uses: actions/upload-pages-artifact@v4
        with: { path: docs/site/dist, retention-days: 30 }

  # These can be replaced, unlike a version on npm, so they go first.
  image-and-chart:
    needs: [test, all-parts, build, build-site]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    environment: release
    permissions: { packages: write }
    steps:
      - uses: actions/download-artifact@v8
        with: { pattern: "{release,image}", merge-multiple: true }
      - name: Push the image and the chart
        env:
          VERSION: ${{ needs.build.outputs.version }}
          CHANNEL: ${{ needs.build.outputs.channel }}
          REGISTRY: ${{ needs.build.outputs.registry }}
          TOKEN: ${{ github.token }}
        run: |
          docker login "${REGISTRY%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login "${REGISTRY%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker load --input image.tar
          for tag in "$VERSION" "$CHANNEL"; do
            docker tag ottla "$REGISTRY/ottla:$tag"
            docker push "$REGISTRY/ottla:$tag"
          done
          helm push "ottla-chart-$VERSION.tgz" "oci://$REGISTRY/charts"

  npm:
    needs: [build, image-and-chart]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    environment: release
    permissions: { id-token: write }
    steps:
      - uses: actions/setup-node@v6
        with: { node-version: 24, package-manager-cache: false }
      - uses: actions/download-artifact@v8
        with: { name: release }
      - id: publish
        name: Publish each package, unless an earlier attempt has published the same file
        env:
          VERSION: ${{ needs.build.outputs.version }}
          CHANNEL: ${{ needs.build.outputs.channel }}
          # Only the first release needs it, because npm can trust a workflow only for an existing package.
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          if [ -n "$NPM_TOKEN" ]; then
            registry=$(npm config get registry)
            echo "${registry#*:}:_authToken=\${NPM_TOKEN}" >>~/.npmrc
          fi
          for name in ottla-client ottla; do
            file=./$name-$VERSION.tgz
            integrity=sha512-$(openssl dgst -sha512 -binary "$file" | openssl base64 -A)
            [ "$(npm view "$name@$VERSION" dist.integrity 2>/dev/null)" = "$integrity" ] ||
              npm publish "$file" --tag "$CHANNEL" --access public --provenance
          done

  github-release:
    needs: [build, npm]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: { contents: write }
    steps:
      - uses: actions/download-artifact@v8
        with: { name: release }
      - name: Create the release, with its files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          IS_LATEST: ${{ needs.build.outputs.channel == 'latest' }}
          IS_PRERELEASE: ${{ needs.build.outputs.channel == 'next' }}
        run: |
          gh release create "$GITHUB_REF_NAME" ./* --verify-tag --title "Ottla ${GITHUB_REF_NAME#v}" \
            --latest="$IS_LATEST" --prerelease="$IS_PRERELEASE" \
            --notes "Read the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md) before you upgrade."

  site:
    needs: [build, npm]
    if: needs.build.outputs.channel == 'latest'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    permissions: { pages: write, id-token: write }
    steps:
      - id: deploy
        uses: actions/deploy-pages@v5
