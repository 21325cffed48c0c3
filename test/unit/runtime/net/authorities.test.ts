// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import tls from "node:tls";
import { promisify } from "node:util";
import {
  createTlsContextCache,
  loadAuthorities,
  readSystemAuthorities,
} from "../../../../src/runtime/net/authorities.ts";
import { newCertificate, skipTls as skip } from "../../../support/certificates.ts";
import { createFolder } from "../../../support/control.ts";

test("a TLS context is built once, rebuilt when its file changes, and kept while the file is broken", {
  skip,
}, (t) => {
  const { write } = createFolder(t);
  const contextOf = createTlsContextCache();
  const file = write("ca.pem", newCertificate().certificate);
  const first = contextOf(file);
  assert.ok(typeof first === "object");
  assert.equal(contextOf(file), first);
  write("ca.pem", "no longer a certificate");
  assert.equal(contextOf(file), first);
  write("ca.pem", `${newCertificate("other.test").certificate}\n`);
  const second = contextOf(file);
  assert.ok(typeof second === "object" && second !== first);
});

test("the system's CAs are found, and a file without any is refused with a reason", (t) => {
  const contextOf = createTlsContextCache();
  assert.equal(typeof contextOf(""), "object");
  assert.equal(contextOf(""), contextOf(""));
  const { folder, write } = createFolder(t);
  const empty = write("ca.pem", "nothing\n");
  assert.equal(loadAuthorities(empty), `${empty} has no PEM certificate`);
  assert.match(String(contextOf(`${folder}/none.pem`)), /none\.pem: /);
});

/** Says who is trusted without a file: by a client of TLS, and by one for zones. */
const CLIENT = `
  import { connect } from "node:tls";
  import { createTlsContextCache } from "./src/runtime/net/authorities.ts";
  import { askSoa } from "./src/runtime/net/zone-client.ts";
  const port = Number(process.argv[1]);
  const tls = { hostname: "dns.test", ca: null };
  const remote = { id: "p", addresses: [{ host: "127.0.0.1", port }], key: null, source: null, tls };
  const { reason } = await askSoa({ remote, key: null }, Uint8Array.of(0));
  const secureContext = createTlsContextCache()("");
  const socket = connect({ port, host: "127.0.0.1", servername: "dns.test", secureContext }, () => {
    console.log(JSON.stringify([socket.authorized, reason]));
    socket.destroy();
  });
`;

test("CAs that only the system has are trusted", {
  skip: skip || (tls.getCACertificates === undefined && "this Node cannot list them"),
}, async (t) => {
  const pem = newCertificate();
  const file = createFolder(t).write("system.pem", pem.certificate);
  const server = tls.createServer({ cert: pem.certificate, key: pem.key }, (socket) => {
    socket.on("error", () => {});
    socket.once("data", () => socket.end(Uint8Array.of(0, 1, 0)));
  });
  server.on("tlsClientError", () => {});
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ["--input-type=module", "--eval", CLIENT, String(port)],
    { cwd: new URL("../../../..", import.meta.url), env: { ...process.env, SSL_CERT_FILE: file } },
  );
  const [isTrusted, reason] = JSON.parse(stdout);
  assert.equal(isTrusted, true);
  assert.equal(reason, "the message is shorter than a header", "the zone client got an answer");
});

test("each CA is used once, and a Node.js that cannot list them uses its own", () => {
  const lists = { default: ["a", "b"], system: ["b", "c", "c"], bundled: [], extra: [] };
  const getCACertificates = (type: keyof typeof lists = "default") => lists[type];
  assert.deepEqual(readSystemAuthorities({ getCACertificates }), { ca: ["a", "b", "c"] });
  assert.deepEqual(readSystemAuthorities({}), {});
});
