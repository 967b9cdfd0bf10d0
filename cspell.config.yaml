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
  - CHANGELOG.md
  - cspell.config.yaml
# Flags that define a macro, such as -DSAFETY.
ignoreRegExpList: ["/(?<!\\w)-D\\w+/g"]
dictionaryDefinitions:
  - name: project
    path: scripts/spelling-words.txt
dictionaries: [project, node, typescript, java, python, golang, cpp, bash]
# Words that stood in for a standard term in earlier versions. The suggestion follows the arrow. See STYLE.md.
flagWords:
  - "somebody->client, caller, operator"
  - "nobody->no client, no caller"
  - "anybody->any client, any caller"
  - "everybody->every client"
  - "whoever->the client, the caller"
  - "anew->again"
  - "mend->repair"
  - "mends->repairs"
  - "mended->repaired"
  - "mending->repairing"
  - "nonsense->invalid, malformed"
  - "stranger->unauthenticated client, non-member"
  - "strangers->unauthenticated clients, non-members"
  - "door->listener, entry point"
  - "doors->listeners, entry points"
  - "room->package, module, capacity"
  - "rooms->packages, modules"
  - "figure->metric, result"
  - "figures->metrics, results"
  - "patience->timeout, deadline"
  - "patiently->with a deadline"
  - "vigil->liveness monitor"
  - "vigils->liveness monitors"
  - "onlooker->request hook"
  - "onlookers->request hooks"
  - "newcomer->new connection, joining server"
  - "newcomers->new connections, joining servers"
  - "assailant->fuzzer"
  - "mortal->killable"
  - "dice->random number generator"
  - "intake->receive buffer"
  - "outlet->send buffer"
