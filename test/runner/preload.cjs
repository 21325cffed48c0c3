// SPDX-License-Identifier: Apache-2.0
/** Runs before each test file. Threads inherit it, and `--import` would make each of them load Node's loader of modules. */
if (require("node:worker_threads").isMainThread) {
  require("./own-session.mjs");
  require("./processor-time.mjs");
}
