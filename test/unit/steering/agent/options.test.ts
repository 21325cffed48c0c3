// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type AgentOptions, agentRows } from "../../../../src/steering/agent/options.ts";
import { parseOptions } from "../../../../src/steering/agent/parse-options.ts";

const parse = (text: string) => parseOptions(text, (path) => `/etc/azimuth/${path}`);
const good = (text: string): AgentOptions => {
  const found = parse(text);
  assert.ok("listen" in found, JSON.stringify(found));
  return found;
};
const faults = (text: string) => {
  const found = parse(text);
  assert.ok(!("listen" in found), text);
  return found.map(({ line, text: why }) => `${line} ${why}`);
};

test("an empty file gives all defaults, and only the local machine can connect", () => {
  assert.deepEqual(good(""), {
    listen: { host: "127.0.0.1", port: 8080 },
    ...{ tokenFile: "", certificate: "", key: "", clientCa: "" },
    drainFile: "/etc/azimuth/drain",
    ports: [80, 443],
    ...{ interfaces: [], requests: null, numbers: new Map(), capacities: new Map() },
    latencies: null,
    ...{ intervalMs: 5000, fetch: null, push: null },
  });
  assert.deepEqual(good("tokenFile: token").listen, { host: "", port: 8080 });
});

test("sources, comments, quotes and multiple values are parsed", () => {
  const options = good(`# The agent of fra1
listen: "[::1]:9000"   # inside
ports: 80, 8443
interfaces: eth0 eth1\r
requests: metric http://127.0.0.1:9113/metrics nginx_http_requests_total{server="a b"}
number.queue: command ls /var/spool/out | wc -l
number.sessions: file sessions
capacity.requests: 2500
capacity.queue: 'file most'
fetch: https://config.example.net/fra1.yaml
hook: systemctl reload nginx
`);
  assert.deepEqual(options.listen, { host: "::1", port: 9000 });
  assert.deepEqual(options.ports, [80, 8443]);
  assert.deepEqual(options.interfaces, ["eth0", "eth1"]);
  assert.deepEqual(options.requests, {
    kind: "metric",
    url: "http://127.0.0.1:9113/metrics",
    metric: 'nginx_http_requests_total{server="a b"}',
  });
  assert.deepEqual(Object.fromEntries(options.numbers), {
    queue: { kind: "command", command: "ls /var/spool/out | wc -l" },
    sessions: { kind: "file", file: "/etc/azimuth/sessions" },
  });
  assert.deepEqual(Object.fromEntries(options.capacities), {
    requests: { kind: "constant", value: 2500 },
    queue: { kind: "file", file: "/etc/azimuth/most" },
  });
  assert.deepEqual(options.fetch, {
    ...{ url: "https://config.example.net/fra1.yaml", file: "", intervalMs: 60_000 },
    ...{ check: "", hook: "systemctl reload nginx" },
  });
});

test("O1: every fault is reported with its line", () => {
  const text = `lisen: *:80
just words
ports: 80
ports: 443
number.cpu: 5
intervalMs: 5
requests: 12 apples
listen: everywhere
certificate: a.pem
fetch: http://127.0.0.1.example/x
`;
  assert.deepEqual(faults(text), [
    "1 lisen is unknown",
    "2 this line must have the form `key: value`",
    "4 ports appears twice",
    "5 number.cpu: this name is reserved for a load that the agent measures itself",
    "6 intervalMs: must be a whole number from 500 to 60000",
    "7 requests: must be `file PATH`, `command …` or `metric URL NAME`",
    "8 listen: must be an address and a port, such as *:8080",
    "9 certificate: certificate and key must be given together",
    "10 fetch: must be a URL with https, or with http on this machine",
  ]);
  assert.deepEqual(faults("clientCa: ca.pem"), ["1 clientCa: needs certificate"]);
  assert.deepEqual(faults("ports: http"), ["1 ports: must be port numbers separated by spaces"]);
});

test("each row has a description", () => {
  assert.equal(new Set(agentRows.map(({ key }) => key)).size, agentRows.length);
  for (const { key, doc } of agentRows) assert.match(doc, /\.$/, key);
});

test("latencies come from ss, a file or a command, and are not public", () => {
  assert.deepEqual(good("latencies: ss").latencies, { kind: "ss" });
  assert.deepEqual(good("latencies: file rtt").latencies, {
    ...{ kind: "file", file: "/etc/azimuth/rtt" },
  });
  assert.match(faults("latencies: 5")[0]!, /^1 latencies: must be `ss`/);
  assert.match(faults("listen: *:8080\nlatencies: ss")[0]!, /^2 latencies: needs tokenFile/);
  assert.ok(good("listen: *:8080\nlatencies: ss\ntokenFile: token"));
});

test("the file is YAML: a document marker, lists, nested keys, escapes and folded lines", () => {
  const flat = good(`listen: *:8080
ports: 80 443
interfaces: eth0 eth1
number.queue: command echo "a" | wc -l
capacity.queue: 50
`);
  const nested = good(`---
listen: *:8080
ports: [80, 443]
interfaces:
  - eth0
  - eth1
tokenFile: ~
number:
  queue: >
    command echo "a"
    | wc -l
capacity: { queue: 50 }
`);
  assert.deepEqual(nested, flat);
  assert.deepEqual(good("listen: *:8080\ninterfaces: [eth0, eth1]").interfaces, flat.interfaces);
  assert.deepEqual(good("ports: [80, 8443]\ncapacity: { queue: 5 }").ports, [80, 8443]);
  assert.deepEqual(good("---\n"), good(""));
  assert.deepEqual(good('requests: "metric http://a/ b{c=\\"d\\"}"').requests, {
    kind: "metric",
    url: "http://a/",
    metric: 'b{c="d"}',
  });
  assert.deepEqual(faults("---\nhook: [a]\nnumber:\n  cpu: 1\nlisen: a\nports: *none"), [
    "2 hook: must be one value; put it in quotes",
    "4 number.cpu: this name is reserved for a load that the agent measures itself",
    "5 lisen is unknown",
    "6 ports: must be a list of values",
  ]);
  assert.match(faults("interfaces: [eth0, eth1")[0]!, /^1 /);
});

test("in a file of plain lines each value is taken as it is written", () => {
  const hookOf = (text: string) => good(`fetch: https://a.example/\nhook: ${text}`).fetch?.hook;
  for (const text of ['[ -s "$FILE" ]', "echo done: now", "{ a; b; }", "! false", "true", "null"]) {
    assert.equal(hookOf(text), text);
  }
  assert.equal(hookOf('"printf a\\n"'), "printf a\\n");
  assert.equal(hookOf('"echo a # b"'), "echo a # b");
  assert.deepEqual(good("listen: [::1]:9000").listen, { host: "::1", port: 9000 });
});
