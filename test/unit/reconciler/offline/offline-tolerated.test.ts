// SPDX-License-Identifier: Apache-2.0
/** Likely mistakes of which a server warns, and that only `check` refuses. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hasError } from "../../../../src/base/common/faults.ts";
import { checkConfig } from "../../../../src/reconciler/offline/check-config.ts";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { createKeyring } from "../../../../src/reconciler/reload/keyring.ts";
import { createFolder } from "../../../support/control.ts";

const NODE = "node: { limits: { tableMiB: 16 } }\n";

/** What a server makes of a configuration; fails unless it has these warnings, and `check` these errors. */
async function serve(config: string, warnings: readonly string[], error: string) {
  const { compiled, faults } = compileAll(config, { served: true });
  const own = faults.map(({ key }) => key).filter((key) => key !== "CONFIG_UNUSED");
  assert.deepEqual(own.toSorted(), warnings.toSorted());
  assert.ok(!hasError(faults));
  const checked = (await checkConfig(config)).faults.filter(({ key }) => key === error);
  assert.equal(checked.length, warnings.length);
  return compiled!.loaded.state;
}

test("the host of an HTTP probe is sent as it is written", async (t) => {
  const hosts = ["www.example.org/", "http://www.example.org", "www.example.org "];
  const rows = hosts.map((host, i) => `  web${i}: { kind: http, host: "${host}" }\n`);
  const config = createFolder(t).write("a.yaml", `${NODE}zones: {}\nprobes:\n${rows.join("")}`);
  const { probes } = await serve(
    config,
    hosts.map(() => "CONFIG_PROBE_HOST_FORM"),
    "CONFIG_VALUE",
  );
  assert.deepEqual(
    probes.map(({ host }) => host),
    hosts,
  );
});

test("a strict zone is served with warnings about likely typing errors", async (t) => {
  const { write } = createFolder(t);
  const head = (mailbox = "h", ttl = "$TTL 300") =>
    `${ttl}\n@ SOA ns1 ${mailbox} 1 7200 1800 1209600 300\n@ NS ns1\nns1 A 192.0.2.1\n`;
  const zones = Object.entries({
    ZONE_DOT_MISSING: `${head()}a CNAME www.z0.example\n`,
    ZONE_NAME_LETTERS: `${head()}bücher A 192.0.2.2\n`,
    ZONE_NAME_REMARK: `${head()}#a A 192.0.2.2\n`,
    ZONE_SOA_MAILBOX: head("hostmaster@example.org."),
    ZONE_TEXT_LETTERS: Buffer.from(`${head()}a TXT "ä"\n`, "latin1"),
    ZONE_TEXT_QUOTES: `${head()}a TXT “a b”\n`,
    ZONE_TTL_UNSET: head("h", ""),
  });
  const rows = zones.map(
    ([key, text], i) => `  z${i}.example: { file: ${write(key, text)}, strict: true }\n`,
  );
  const config = write("a.yaml", `${NODE}zones:\n${rows.join("")}`);
  await serve(
    config,
    zones.map(([key]) => key),
    "ZONE_STRICT",
  );
});

test("a secret without its final = is the same secret", async (t) => {
  const { write } = createFolder(t);
  const secret = new Uint8Array(32).fill(7);
  write("edge.key", `${Buffer.from(secret).toString("base64").replace("=", "")}\n`);
  const keys = "keys: { edge: { algorithm: hmac-sha256, secretFile: edge.key } }";
  const config = write("a.yaml", `${NODE}zones: {}\n${keys}\n`);
  const state = await serve(config, ["SECRET_FILE_INCOMPLETE"], "SECRET_FILE");
  assert.deepEqual(createKeyring(assert.fail).read(state.keys)[0]!.secret, secret);
});
