// Wine 8 reports a directory's last change as its creation time, which Windows does not. The name of the lock on a data
// directory contains that time, so `vivarium stop` would not find the server. This hides the time.
const promises = require("node:fs/promises");

const realStat = promises.stat;
Object.assign(promises, {
  async stat(...args) {
    const stats = await Reflect.apply(realStat, promises, args);
    if ("birthtimeNs" in stats) stats.birthtimeNs = 0n;
    return stats;
  },
});
require("node:module").syncBuiltinESMExports();
