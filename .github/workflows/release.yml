# Publishes the tagged version. See docs/internals/releasing.md.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  IS_PRERELEASE: ${{ contains(github.ref_name, '-') }}

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  rehearse:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - name: Check that the tag matches the packages and the changelog
        run: |
          version=$(node -p 'require("./packages/cli/package.json").version')
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "The tag must be v$version."; exit 1; }
          grep -E "^## $version \([0-9-]{10}\)$" CHANGELOG.md || { echo "CHANGELOG.md needs the heading: ## $version (YYYY-MM-DD)"; exit 1; }
      - run: npm run release:rehearse

  npm:
    needs: [ci, rehearse]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    environment: release
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
          package-manager-cache: false
      - run: npm run build
      - name: Set the repository URL, which provenance verifies
        run: npm pkg set repository.url="git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git" --workspaces
      - name: Publish
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
          DIST_TAG: ${{ env.IS_PRERELEASE == 'true' && 'next' || 'latest' }}
        run: |
          # Without a token, npm uses trusted publishing.
          if [ -n "$NPM_TOKEN" ]; then
            address=$(npm config get registry)
            npm config set "${address#https:}:_authToken" "$NPM_TOKEN"
          fi
          npm publish --workspaces --access public --provenance --tag "$DIST_TAG"

  image:
    needs: npm
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: docker/setup-buildx-action@v4
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - id: metadata
        uses: docker/metadata-action@v6
        with:
          images: ghcr.io/${{ github.repository }}
          tags: |
            type=semver,pattern={{version}}
            type=semver,pattern={{major}}.{{minor}}
      - uses: docker/build-push-action@v7
        with:
          context: .
          push: true
          tags: ${{ steps.metadata.outputs.tags }}
          labels: ${{ steps.metadata.outputs.labels }}
          provenance: mode=max
          sbom: true

  github-release:
    needs: image
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
          package-manager-cache: false
      - run: npm run single-file
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          files="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME"
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { selected = ($2 == version); next } selected' CHANGELOG.md |
            sed "s|](docs/|]($files/docs/|g" >notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$IS_PRERELEASE" --notes-file notes.md \
            dist/vivarium.mjs dist/vivarium.cdx.json packages/cli/bundle/sbom.cdx.json packages/cli/bundle/third-party-notices.txt
