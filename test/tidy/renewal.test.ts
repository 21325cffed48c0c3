// SPDX-License-Identifier: Apache-2.0
/** The commands of docs/install.md bring each new certificate to where the service can read it. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createFolder } from "../support/control.ts";
import { read } from "./tree.ts";

/** Of the service, and of another user. No account needs to have them. */
const [SERVICE, OTHER] = [61_001, 61_002];

test("the service reads a renewed key, and other users do not", {
  skip: process.getuid?.() !== 0 && "only root can act as other users",
}, (t) => {
  const { folder } = createFolder(t);
  chmodSync(folder, 0o755);
  const [tls, lineage] = [join(folder, "tls"), join(folder, "live")];
  const section = /^### Certificates\n(.*?)(?:^## |(?!.))/ms.exec(read("docs/install.md"))![1]!;
  const [setUp, hook] = section
    .match(/^install .*/gm)!
    .map((line) => line.replace("/etc/azimuth/tls", tls).replace("-g azimuth", `-g ${SERVICE}`));
  const key = /key: \/etc\/azimuth\/tls\/([\w.]+)/.exec(section)![1]!;
  const readAs = (id: number): string =>
    spawnSync("cat", [join(tls, key)], { uid: id, gid: id, encoding: "utf8" }).stdout;

  execFileSync("sh", ["-ec", setUp!]);
  mkdirSync(lineage, { mode: 0o700 });
  for (const text of ["first", "renewed"]) {
    for (const name of ["fullchain.pem", "privkey.pem"]) {
      writeFileSync(join(lineage, name), text, { mode: 0o600 });
    }
    execFileSync("sh", ["-ec", hook!], { env: { ...process.env, RENEWED_LINEAGE: lineage } });
    assert.deepEqual([readAs(SERVICE), readAs(OTHER)], [text, ""]);
  }
});
