// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { findCredentialSource } from "../../../../src/base/system/credentials.ts";

const COPIES = "/run/credentials/azimuth.service";

test("a credential leads to its key file, also in a subfolder or where none exists yet", (t) => {
  const keys = mkdtempSync(join(tmpdir(), "azimuth-credentials-"));
  t.after(() => rmSync(keys, { recursive: true }));
  mkdirSync(join(keys, "tls"));
  writeFileSync(join(keys, "tls/a_b.pem"), "");

  assert.equal(findCredentialSource(`${COPIES}/keys_tls_a_b.pem`, keys), join(keys, "tls/a_b.pem"));
  assert.equal(findCredentialSource(`${COPIES}/keys_to_edge`, keys), join(keys, "to_edge"));
  assert.equal(
    findCredentialSource("/run/credentials/azimuth-agent.service/keys_load"),
    "/etc/azimuth/keys/load",
  );
});

test("other paths have no key file", () => {
  for (const name of ["own", "keys_", "keys_.", "keys_..", "keys_../x"])
    assert.equal(findCredentialSource(`${COPIES}/${name}`), null, name);
  assert.equal(findCredentialSource(`/srv${COPIES}/keys_load`), null);
});
