# The spell check of `npm run check`. Add correct technical terms to scripts/spelling-words.txt.
version: "0.2"
language: en,en-GB
useGitignore: true
files:
  - "**/*.{ts,tsx,mjs,js,java,py,go,c,h,pml,sh,css,html,yaml,yml,tpl}"
  - "*.md"
  - "{docs,specs}/**/*.md"
  - "{packages,tests}/*/README.md"
ignorePaths:
  - "**/testdata/**"
  - cspell.config.yaml
# Flags that define a macro, such as -DSAFETY.
ignoreRegExpList: ["/(?<!\\w)-D\\w+/g"]
dictionaryDefinitions:
  - name: project
    path: scripts/spelling-words.txt
dictionaries: [project, node, typescript, java, python, golang, cpp, bash]
