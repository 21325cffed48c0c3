// SPDX-License-Identifier: Apache-2.0
/** The command line against a server that wants TLS and a token, over real sockets. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createApiCredentials } from "../../../../src/app/api/credentials.ts";
import { startApi } from "../../../../src/app/api/server.ts";
import { openRemote } from "../../../../src/app/server/remote.ts";
import { makeSelfSigned } from "../../../../src/runtime/net/self-signed.ts";
import { askRemote } from "../../../../src/runtime/terminal/client.ts";
import { NO_ACCESS } from "../../../../src/state/config/node/api.ts";
import type { AuditDocument } from "../../../../src/state/documents/documents.ts";
import { logOf, view } from "../api/sample.ts";

async function start(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-remote-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const log = { info: () => {}, error: () => {} };
  const access = createApiCredentials({ stateFolder: folder, name: "ns1", log });
  const tokenFile = file("token", "secret\n");
  const token = { id: "ops", role: "operate", sha256: "", file: tokenFile } as const;
  access.read({ ...NO_ACCESS, tokens: [token] });
  const changes: AuditDocument[] = [];
  const api = await startApi({
    view: view(),
    log: logOf(),
    access,
    socketPath: null,
    onChange: (entry) => void changes.push(entry),
    listen: { host: "0.0.0.0", port: 0 },
  });
  t.after(() => api.close());
  const url = api.addresses[0]!.replace("0.0.0.0", "127.0.0.1");
  return { file, url, tokenFile, ca: join(folder, "api.crt"), changes };
}

async function ask(wish: Parameters<typeof openRemote>[0], method: "GET" | "POST" = "GET") {
  const server = await openRemote(wish);
  assert.ok(typeof server !== "string", String(server));
  const path = method === "GET" ? "/api/v1/zones" : "/api/v1/reload";
  return askRemote(server, { method, path }, "bär");
}

test("with token and certificate a remote server answers like a local one", async (t) => {
  const { url, tokenFile, ca, changes } = await start(t);
  const said = await ask({ url, tokenFile, ca });
  assert.equal(said.kind, "document");
  assert.equal((await ask({ url: `${url}/`, tokenFile, ca }, "POST")).kind, "document");
  assert.equal(changes[0]?.who, "bär (token ops)");
  const without = await ask({ url, tokenFile: "", ca });
  assert.match(JSON.stringify(without), /needs a token/);
});

test("the server's own certificate is accepted under any name, and no other certificate is", async (t) => {
  const { file, url, tokenFile, ca } = await start(t);
  const other = file("other.pem", makeSelfSigned(["127.0.0.1"]).certificate);
  const said = await ask({ url, tokenFile, ca: other });
  assert.match(JSON.stringify(said), /unreachable.*not trusted.*--ca/);
  // The whole of 127.0.0.0/8 is this machine, and its certificate names one address of it.
  const elsewhere = url.replace("127.0.0.1", "127.0.0.9");
  assert.equal((await ask({ url: elsewhere, tokenFile, ca })).kind, "document");
});

test("an unusable file is reported without showing its content", async (t) => {
  const { file, url, tokenFile } = await start(t);
  const broken = file("broken", "two words");
  for (const wish of [
    { url, tokenFile: broken, ca: "" },
    { url, tokenFile, ca: broken },
    { url, tokenFile, ca: `${broken}.not` },
  ]) {
    const said = await openRemote(wish);
    assert.ok(typeof said === "string" && said.includes(broken) && !said.includes("two"));
  }
});
