// SPDX-License-Identifier: Apache-2.0
/** Secrets in files of their own: the forms of tools are read, and a broken file takes nothing away. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { axfr } from "../support/migration/imported.ts";
import { findDaemon } from "../support/peers/peers.ts";
import { runVerb } from "../support/verbs.ts";

const noDig = findDaemon("dig") === null && "no dig here: scripts/install-peers.sh";

test("a key in tsig-keygen format is read, and a broken key file removes nothing", {
  skip: noDig,
}, async (t) => {
  const secretFile = "edge.key";
  const site = createSite(t, {
    keys: { edge: { secretFile } },
    zones: { "example.org": { file: "org", allowTransfer: [{ key: "edge" }] } },
  });
  site.write("org", zoneText(1, "a A 192.0.2.10"));
  const secretOf = (text: string) => Buffer.from(text.padEnd(32, ".")).toString("base64");
  const keygen = (secret: string) =>
    `key "edge" {\n\talgorithm hmac-sha256;\n\tsecret "${secret}";\n};\n`;
  const [first, second] = [secretOf("first"), secretOf("second")];
  site.write(secretFile, keygen(first));
  const { api, v4 } = await startTestDaemon(site);
  const fetches = (secret: string): boolean =>
    axfr(v4.port, "example.org", { name: "edge", algorithm: "hmac-sha256", secret }).length > 0;
  await until("the key is in force", async () => fetches(first));

  site.write(secretFile, "\n");
  const refused = await api("/api/v1/reload", "POST");
  assert.match(refused.text, /edge\.key.*SECRET_FILE.*key edge: the file has no secret/);
  assert.match((await api("/api/v1/status")).body.faults.join(), /SECRET_FILE/);
  assert.ok(fetches(first), "the old key stays in force");
  const check = await runVerb(site, "check", site.configFile);
  assert.equal(check.code, 1);
  assert.match(check.out, /key edge: the file has no secret/);

  // As PowerShell redirects: UTF-16 with a byte-order mark.
  site.write(secretFile, Buffer.from(`\ufeff${keygen(second)}`, "utf16le"));
  const { body } = await api("/api/v1/reload", "POST");
  assert.equal(body.ok, true, JSON.stringify(body));
  await until("the new key is in force", async () => fetches(second));
  assert.equal(fetches(first), false);
});

test("a key whose file reappears works without a reload", { skip: noDig }, async (t) => {
  const sections = (file: string) => ({
    keys: { edge: { secretFile: "edge.key" } },
    zones: { "example.org": { file, allowTransfer: [{ key: "edge" }] } },
  });
  const site = createSite(t, sections("org"));
  site.write("org", zoneText(1, "a A 192.0.2.10"));
  const secret = Buffer.alloc(32, 7).toString("base64");
  // As after a restart without it.
  const { api, v4 } = await startTestDaemon(site);
  const fetches = (): boolean =>
    axfr(v4.port, "example.org", { name: "edge", algorithm: "hmac-sha256", secret }).length > 0;
  const faults = async (): Promise<string> => (await api("/api/v1/status")).body.faults.join();
  assert.match(await faults(), /edge\.key.*SECRET_FILE/);
  assert.equal(fetches(), false);
  // What is in force needs its key, whatever the file says by now.
  site.configure({ ...sections("org"), nonsense: 1 });
  await until("the edit is refused", async () => /CONFIG_KEY_UNKNOWN/.test(await faults()));
  site.replace("edge.key", secret);
  await until("the key is in force", async () => fetches());
  assert.doesNotMatch(await faults(), /SECRET_FILE/);
});
