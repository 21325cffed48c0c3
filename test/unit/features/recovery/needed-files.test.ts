// SPDX-License-Identifier: Apache-2.0
/** A backup has every file that the configuration needs, or names it. */
import assert from "node:assert/strict";
import { chmodSync, chownSync, existsSync, mkdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { makeBackup } from "../../../../src/features/recovery/backup.ts";
import { restoreBackup } from "../../../../src/features/recovery/restore.ts";
import { formatBackupReport, formatRestoreReport } from "../../../../src/features/recovery/text.ts";
import { migrateRestored } from "../../../../src/migrations/migrate.ts";
import { createFolder } from "../../../support/control.ts";
import { createSite } from "../../../support/daemon.ts";

const FILES = ["route.sh", "lists/a.json", "tls/token", "kube/ca.pem", "agent.token"];

/**
 * Backs up a site whose configuration refers to many files, and provides a function to restore it.
 */
async function backUp(
  t: TestContext,
  prepare: (path: (name: string) => string) => void = () => {},
) {
  const elsewhere = createFolder(t);
  const program = elsewhere.write("check", "#!/bin/sh\n");
  chmodSync(program, 0o755);
  const site = createSite(t, { zones: {} });
  site.write(
    "azimuth.yaml",
    `node:
  listen: ["192.0.2.53:53"]
  commands: ${elsewhere.folder}
  anycast: { through: command, command: route.sh, prefixes: [192.0.2.0/24] }
pops: { fra: { latitude: 50, longitude: 8, country: DE } }
probes:
  script: { kind: command, command: [check] }
  judged: { kind: file, file: verdicts }
sources:
  listed: { file: "lists/*.json", pop: fra }
  fetched: { url: { address: "https://lists.invalid/", tokenFile: tls/token, ca: gone.pem }, pop: fra }
  pods: { kubernetes: { kubeconfig: kube/config, service: web }, pop: fra }
zones: {}
`,
  );
  site.write(
    "kube/config",
    `current-context: a
contexts: [{ name: a, context: { cluster: a } }]
clusters: [{ name: a, cluster: { server: "https://kube.invalid", certificate-authority: ca.pem } }]
`,
  );
  site.write("agent.yaml", "tokenFile: agent.token\n");
  for (const name of [...FILES, "verdicts", "state/forced.json"]) site.write(name, "content");
  prepare(site.path);

  const made = await makeBackup(site.configFile, site.path("backup.tar"), false);
  assert.ok(!("error" in made), JSON.stringify(made));
  const fresh = createFolder(t).folder;
  const restore = async (isForced: boolean) => {
    const flags = { overwrites: isForced, writesOutside: isForced, isDryRun: false };
    const config = join(fresh, "azimuth.yaml");
    const report = await restoreBackup(made.file, {
      config,
      servers: [],
      step: 0,
      migrate: migrateRestored,
      ...flags,
    });
    assert.ok(!("error" in report), JSON.stringify(report));
    return report;
  };
  return { made, program, fresh, restore };
}

test("programs and the files of sources are restored, and the last line lists the rest", async (t) => {
  const { made, program, fresh, restore } = await backUp(t);
  assert.match(formatBackupReport(made), /\nIt lacks \S+gone\.pem, which the server needs\.\n$/);
  rmSync(program);

  const report = await restore(false);
  for (const name of FILES) assert.ok(existsSync(join(fresh, name)), name);
  assert.deepEqual(report.warnings, [`${program} is not restored: use --outside to write it`]);
  assert.match(
    formatRestoreReport(report, false),
    /still needs \S+check, \S+gone\.pem, \S+verdicts\.\n$/,
  );

  await restore(true);
  assert.equal(statSync(program).mode & 0o777, 0o755);
});

test("a private folder stays private, and belongs to the service's group on the new machine", {
  skip: process.getuid?.() !== 0 && "needs root",
}, async (t) => {
  const { fresh, restore } = await backUp(t, (path) => {
    chownSync(path("state/forced.json"), 1234, 1234);
    for (const name of ["tls", "tls/token"]) chownSync(path(name), 0, 1234);
    chmodSync(path("tls"), 0o2750);
  });
  mkdirSync(join(fresh, "state"));
  chownSync(join(fresh, "state"), 4321, 4321);

  await restore(false);
  const { mode, uid, gid } = statSync(join(fresh, "tls"));
  assert.deepEqual([mode & 0o7777, uid, gid], [0o2750, 0, 4321]);
  assert.equal(statSync(join(fresh, "tls/token")).gid, 4321);
});

test("damaged secondary zones are left out, and do not prevent the backup", async (t) => {
  const site = createSite(t, { zones: {} });
  site.write("state/zones/secondary.db", "damage".repeat(2000));
  const made = await makeBackup(site.configFile, site.path("backup.tar"), false);
  assert.ok(!("error" in made), JSON.stringify(made));
  assert.equal(made.complete, true);
  assert.match(made.warnings.join(), /secondary\.db is damaged/);
});
