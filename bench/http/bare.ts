// SPDX-License-Identifier: Apache-2.0
/**
 * `node bench/http/bare.ts WAY FOLDER`: a server in Node that gives every request one and the same right
 * answer, over the protocol of that way. What it needs is the least that any server in Node needs.
 *
 * Prints its port when it listens. The certificate is in FOLDER.
 */
import { readFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { createSecureServer } from "node:http2";
import { createServer as createServerHttps } from "node:https";
import type { AddressInfo, Server } from "node:net";
import { join } from "node:path";

const SELECTION = {
  name: "www.example.org",
  client: "192.0.2.1",
  ttlSecs: 60,
  epoch: 1,
  endpoints: [
    { endpoint: "web/fra1", pop: "fra", v4: "192.0.2.1", v6: "2001:db8:1::1", target: null },
  ],
};

const [way = "", folder = ""] = process.argv.slice(2);

function secret(): { readonly cert: Buffer; readonly key: Buffer } {
  const read = (name: string): Buffer => readFileSync(join(folder, name));
  return { cert: read("doh.crt"), key: read("doh.key") };
}

const answerRest: RequestListener = (_, response) => {
  const body = `${JSON.stringify(SELECTION, null, 2)}\n`;
  response.writeHead(200, {
    "content-type": "application/json",
    "content-length": Buffer.byteLength(body),
  });
  response.end(body);
};

function serveDoh(): Server {
  // As long as an answer with one address and a client subnet, and of one record.
  const message = Buffer.alloc(72);
  message[7] = 1;
  const server = createSecureServer(secret());
  server.on("stream", (stream) => {
    stream.on("error", () => {});
    const head = { ":status": 200, "content-type": "application/dns-message" };
    stream.respond({ ...head, "content-length": message.length });
    stream.end(message);
    stream.resume();
  });
  return server;
}

const SERVERS: Readonly<Record<string, () => Server>> = {
  rest: () => createServer(answerRest),
  tls: () => createServerHttps(secret(), answerRest),
  doh: serveDoh,
};

const server = SERVERS[way]!();
server.listen(0, "127.0.0.1", () => {
  process.stdout.write(`${(server.address() as AddressInfo).port}\n`);
});
