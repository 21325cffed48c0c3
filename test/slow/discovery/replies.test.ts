// SPDX-License-Identifier: Apache-2.0
/** Sources against servers that are slow, wrong or send too much: each case is a reported failure. */
import assert from "node:assert/strict";
import type { ServerResponse } from "node:http";
import { createServer } from "node:https";
import { type TestContext, test } from "node:test";
import { watchConsul } from "../../../src/runtime/sources/consul.ts";
import { watchFiles } from "../../../src/runtime/sources/file.ts";
import { watchKubernetes } from "../../../src/runtime/sources/kubernetes/source.ts";
import { watchUrl } from "../../../src/runtime/sources/url.ts";
import { newAuthority } from "../../support/authority.ts";
import { skipTls } from "../../support/certificates.ts";
import {
  consulLookup,
  kubeconfigText,
  kubernetesLookup,
  newFolder,
  record,
  serve,
  urlLookup,
} from "../../support/steering/sources.ts";

type Reply = (response: ServerResponse) => unknown;

function endless(response: ServerResponse): void {
  const piece = Buffer.alloc(1 << 20, "a");
  response.on("drain", () => response.write(piece)).write(piece);
}

function trickle(response: ServerResponse): void {
  const timer = setInterval(() => response.write(" "), 20);
  response.on("close", () => clearInterval(timer));
}

const SLOW = /no complete reply within/;
const CASES: Readonly<Record<string, readonly [Reply, RegExp, ofWatch?: RegExp]>> = {
  silence: [() => {}, SLOW],
  "silence after the headers": [(response) => response.flushHeaders(), SLOW],
  "a trickle": [trickle, SLOW],
  "an endless line": [endless, /more than \d+ bytes/],
  "deep nesting": [(response) => response.end(`${"[".repeat(1e6)}\n`), /nested more than/],
  "millions of values": [
    (response) => response.end(`[${"0,".repeat(3.1e6)}0]\n`),
    /more than \d+ values/,
  ],
  "a web page": [(response) => response.end("<html>secret</html>\n"), /^not valid JSON$/],
  "other JSON": [(response) => response.end('{"secret":1}\n'), /expected|not a/],
  "no HTTP": [(response) => response.socket!.end("secret\r\n\r\n"), /not valid HTTP/],
  "status 429": [(response) => response.writeHead(429).end("secret"), /status 429/],
  "a cut reply": [
    (response) => response.write("[", () => response.socket!.end()),
    /was cut/,
    /ends at once/,
  ],
};

const EMPTY_LIST = '{"metadata":{"resourceVersion":"1"},"items":[]}';

function followKubernetes(t: TestContext, server: string, more = {}) {
  const kubeconfig = newFolder(t)("config", kubeconfigText({ server }));
  return record(t, watchKubernetes, kubernetesLookup({ kubeconfig, ...more }));
}

for (const [name, [reply, reason, ofWatch = reason]] of Object.entries(CASES)) {
  const times = reason === SLOW ? { timeoutMs: 300, intervalMs: 300 } : {};
  for (const kind of ["url", "consul", "a list of Kubernetes", "a watch of Kubernetes"]) {
    test(`a failure is reported for ${name} from ${kind}`, async (t) => {
      const isWatch = kind.includes("watch");
      const url = await serve(t, ({ searchParams }, response) => {
        if (isWatch && !searchParams.has("watch")) response.end(EMPTY_LIST);
        else reply(response.setHeader("x-consul-index", 1));
      });
      const seen =
        kind === "url"
          ? record(t, watchUrl, urlLookup(url, times))
          : kind === "consul"
            ? record(t, watchConsul, consulLookup(url, times))
            : followKubernetes(t, url, times);
      await seen.fails(isWatch ? ofWatch : reason);
      assert.doesNotMatch(seen.failure!, /secret/);
      if (!isWatch) assert.deepEqual([...new Set(seen.history)], ["!"]);
    });
  }
}

test("a version that expires again and again is a failure", async (t) => {
  const url = await serve(t, ({ searchParams }, response) =>
    response.writeHead(searchParams.has("watch") ? 410 : 200).end(EMPTY_LIST),
  );
  await followKubernetes(t, url).fails(/each watch of endpointslices ends at once/);
});

test("endless paging is reported as a failure", async (t) => {
  const url = await serve(t, (_url, response) =>
    response.end(EMPTY_LIST.replace('"1"', '"1","continue":"on"')),
  );
  await followKubernetes(t, url).fails(/the list of endpointslices is too long/);
});

test("files that are too long, too deep, or expand without end are refused", async (t) => {
  const file = newFolder(t);
  const targets = Array.from(
    { length: 65_536 },
    (_, i) => `10.${i >> 16}.${(i >> 8) & 255}.${i & 255}`,
  );
  const aliases = Array.from({ length: 12 }, (_, i) => `- &a${i + 1} [${Array(9).fill(`*a${i}`)}]`);
  const cases = [
    ["many.json", JSON.stringify([{ targets }]), /more than 65535 targets/],
    ["deep.yaml", "[".repeat(1e5), /too large or too deep for YAML/],
    ["aliases.yaml", ["- &a0 x", ...aliases].join("\n"), /too large or too deep for YAML/],
  ] as const;
  for (const [name, text, reason] of cases) {
    const paths = [file(name, text)];
    await record(t, watchFiles, {
      kind: "file",
      key: name,
      paths,
      labels: [],
      intervalMs: 5000,
    }).fails(reason);
  }
});

test("a URL source can use its own CA and a client certificate", { skip: skipTls }, async (t) => {
  const file = newFolder(t);
  const authority = newAuthority(file(""));
  const [own, client] = [authority.issue("server"), authority.issue("client")];
  const server = createServer({
    cert: own.certificate,
    key: own.key,
    ca: authority.certificate,
    requestCert: true,
  });
  const plain = await serve(t, (_url, response) => response.end('[{"targets":["a"]}]'), server);
  const from = (more: object) =>
    record(t, watchUrl, urlLookup(plain.replace("http", "https"), { intervalMs: 60_000, ...more }));
  const ca = file("ca.crt");
  await from({
    ca,
    certificate: file("c", client.certificate),
    keyFile: file("k", client.key),
  }).has("a");
  await from({ ca }).fails(/requires another client certificate|connection was cut/);
  await from({}).fails(/not signed by a trusted authority/);
  await from({ ca: file("none") }).fails(/none: no such file/);
});
