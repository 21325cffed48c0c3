// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { makeNodeDefaults } from "../../../../src/state/config/gen/node-defaults.ts";
import { rateLimitFields } from "../../../../src/state/config/node/schema-limits.ts";
import { decodeNode } from "../../../../src/state/config/node.ts";
import { nodeFields } from "../../../../src/state/config/schema.ts";
import { placeNowhere } from "../../../../src/steering/resource/place.ts";
import { expectMarked, loadText } from "../../../support/marked-config.ts";

const machine = { hostName: "host", cpuCount: 4 };

function decode(raw: unknown, cpuCount = 4) {
  const resolve = (path: string) => `/base/${path}`;
  return decodeNode(raw, { ...machine, cpuCount }, resolve, placeNowhere("test"));
}

test("unset options get their defaults from the machine", () => {
  const { node } = decode(undefined);
  assert.equal(node?.name, "host");
  assert.equal(node?.workers, 4);
  assert.equal(node?.stateFolder, "/base/./state");
  assert.deepEqual(node?.api, { family: 4, address: "127.0.0.1", port: 8443, every: false });
});

test("options that are left out get the defaults of their schemas, which do not run", (t) => {
  assert.deepEqual(makeNodeDefaults(), nodeFields.parse({}));
  const run = t.mock.method(nodeFields.shape.cluster._zod, "run");
  assert.equal(decode({ name: "ns1" }).node?.cluster, null);
  assert.equal(run.mock.callCount(), 0);
  decode({ cluster: {} });
  assert.equal(run.mock.callCount(), 1);
});

test("options that are set win", () => {
  const { node } = decode({ name: "ns1", workers: 2, api: "off", log: { level: "warn" } });
  assert.deepEqual(
    [node?.name, node?.workers, node?.api, node?.logLevel],
    ["ns1", 2, null, "warn"],
  );
});

test("a machine with many processors does not exceed the readers of the table", () => {
  assert.equal(decode({}, 256).node?.workers, 61);
  assert.deepEqual(
    decode({ workers: 62 }).faults.map((f) => f.key),
    ["CONFIG_LIMIT"],
  );
});

test("a wildcard is both families", () => {
  const { node } = decode({ listen: [":53"] });
  assert.deepEqual(
    node?.listen.map((listen) => [listen.address, listen.every]),
    [
      ["0.0.0.0", true],
      ["::", true],
    ],
  );
});

test("the identity for the kernels defaults to the node's name, and can be empty", () => {
  const { edns } = decode({ name: "ns1" }).node!;
  assert.deepEqual([edns.nsid, edns.serverId, edns.version], ["ns1", "ns1", "azimuth"]);
  assert.deepEqual([edns.extendedErrors, edns.reportAgent], [true, ""]);
  const identity = { nsid: "off", serverId: "off", version: "off" };
  const cookies = { secretFile: "secrets" };
  const said = decode({ identity, cookies, extendedErrors: false, reportAgent: "a.example." });
  assert.deepEqual(said.node!.edns, {
    ...{ nsid: "", serverId: "", version: "", extendedErrors: false, reportAgent: "a.example." },
    cookies: { enabled: true, demand: false, secrets: [], secretFile: "/base/secrets" },
    rateLimit: rateLimitFields.parse({}),
  });
});

test("with the program at XDP the table is small, and this is reported", () => {
  const xdp = { interfaces: ["eth0"] };
  assert.deepEqual(decode({}).node!.xdp, { interfaces: [], mode: "native" });
  assert.equal(decode({}).node!.limits.tableMiB, 1024);
  assert.equal(decode({ xdp }).node!.limits.tableMiB, 256);
  assert.equal(decode({ xdp, limits: { tableMiB: 512 } }).node!.limits.tableMiB, 512);
  assert.equal(decode({ xdp }, 256).node!.workers, 60);
  expectMarked("node: { xdp: { interfaces: [a] }, limits: { tableMiB: <CONFIG_LIMIT>513 } }");
  expectMarked("node: { xdp: { interfaces: [<CONFIG_VALUE>a b], mode: <CONFIG_VALUE>fast } }");
});

test("faults in the node section point to their values", () => {
  expectMarked('node: { listen: [<CONFIG_LISTEN>"127.0.0.1", "[::1]:53", <CONFIG_LISTEN>"x:1"] }');
  expectMarked('node: { listen: ["127.0.0.1:53", <CONFIG_LISTEN>"127.0.0.1:53"] }');
  expectMarked('node: { listen: ["*:53", <CONFIG_LISTEN>"0.0.0.0:53"] }');
  expectMarked('node: { listen: ["127.0.0.1:0", "127.0.0.1:0"] }');
  expectMarked("node: { api: 0.0.0.0:8443, <CONFIG_KEY_UNKNOWN>listn: [] }");
  expectMarked("node: { api: <CONFIG_LISTEN>on }");
  expectMarked("node:\n  <CONFIG_KEY_UNKNOWN>wrkers: 2\n  watch: <CONFIG_TYPE>yes");
  expectMarked("node: { streamWorkers: 2, workers: <CONFIG_LIMIT>63 }");
  expectMarked("node: { limits: { tcpIdleSecs: <CONFIG_RANGE>0 } }");
  expectMarked("node: <CONFIG_TYPE>[a]");
});

test("transports other than TCP need their security settings and their own addresses", () => {
  const files = "certificate: c.pem, key: k.pem";
  expectMarked('node: { tls: <CONFIG_KEY_MISSING>{ listen: ["*:853"] } }');
  expectMarked("node: { tls: <CONFIG_KEY_MISSING>{ certificate: c.pem } }");
  expectMarked(`node: { tls: { ${files}, listenHttps: [<CONFIG_LISTEN>"x"] } }`);
  expectMarked(`node: { tls: { ${files}, httpsPath: <CONFIG_VALUE>"/a b" } }`);
  expectMarked(
    `node: { listen: ["0.0.0.0:53"], tls: { ${files}, listen: [<CONFIG_LISTEN>"0.0.0.0:53"] } }`,
  );
  expectMarked('node: { proxy: <CONFIG_KEY_MISSING>{ listen: ["*:5353"] } }');
  expectMarked('node: { proxy: { listen: ["*:5353"], allow: [<CONFIG_PREFIX>192.0.2.1/24] } }');
  expectMarked('node: { proxy: { listen: ["*:5353"], allow: [192.0.2.0/24] } }');
  expectMarked('node: { proxy: { listen: ["*:5353"], allow: [192.0.2.1, "2001:db8::1"] } }');
});

test("control targets are addresses that can be reached; without them there are none", () => {
  assert.deepEqual(decode({}).node?.controls, []);
  const { node } = decode({ controls: ["192.0.2.1:443", "[2001:DB8::1]:53"] });
  assert.deepEqual(node?.controls, [
    { family: 4, address: "192.0.2.1", port: 443 },
    { family: 6, address: "2001:db8::1", port: 53 },
  ]);
  // While IPv4 has no connection, it is IPv4 that is not judged.
  assert.equal(decode({ controls: ["[::ffff:192.0.2.1]:443"] }).node?.controls?.[0]?.family, 4);
  const [portless] = decode({ controls: ["192.0.2.1"] }).faults;
  assert.match(portless?.detail ?? "", /write 192\.0\.2\.1:PORT$/);
  const twice = ["[2001:db8::1]:53", "[2001:DB8:0::1]:53"];
  for (const wrong of ["192.0.2.1", "*:443", "192.0.2.1:0", "example.net:443", twice]) {
    const { faults } = decode({ controls: [wrong].flat() });
    assert.deepEqual(
      faults.map(({ key }) => key),
      ["CONFIG_LISTEN"],
      String(wrong),
    );
  }
});

test("the hint for a port alone, and for api: false, leads to a value that is accepted", () => {
  const details = (node: string) =>
    loadText(`node: ${node}\nzones: {}\n`).faults.map(({ detail }) => detail);
  assert.deepEqual(details("{ api: false, listen: [5300] }"), [
    "node.api is false, but must be a text: write off for no API",
    'node.listen[0] is 5300, but must be a text: the port needs an address, such as 127.0.0.1:5300, or "*:5300" for all',
  ]);
  assert.deepEqual(details('{ api: off, listen: ["*:5300"] }'), []);
});
