// SPDX-License-Identifier: Apache-2.0
/** Service types of gdnsd as probes; those without a twin count as up, with a note. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseFreeId } from "../../../../../src/steering/translate/ids.ts";
import { convertGdnsd } from "../../../../support/migration/gdnsd.ts";

/** A resource for each list of service types, and what becomes of it. */
function pools(t: Parameters<typeof convertGdnsd>[0], types: string, ...lists: readonly string[]) {
  const sets = lists.map(
    (list, i) => `r${i} => { service_types => ${list}, a => 127.0.0.${i + 1} }`,
  );
  const config = `service_types => {\n${types}\n}\nplugins => { multifo => { ${sets.join(" ")} } }`;
  return convertGdnsd(t, config, lists.map((_, i) => `r${i} 300 DYNA multifo!r${i}\n`).join(""));
}

test("TCP and HTTP service types become probes with gdnsd's defaults", (t) => {
  const types = `tcp => { plugin => tcp_connect, port => 25 }
web => { plugin => http_status, vhost => www.example.org, url_path => /ok, ok_codes => [ 200, 301 ]
  port => 8080, interval => 4, timeout => 1, up_thresh => 3, down_thresh => 2 }
plain => { plugin => http_status }`;
  const { made, notes } = pools(t, types, "tcp", "[ web, plain ]");
  const times = { intervalMs: 10_000, timeoutMs: 5000, retries: 0, rise: 20, fall: 10 };
  const http = { kind: "http" };
  assert.deepEqual(made.probes, {
    tcp: { kind: "tcp", port: 25, ...times },
    web: {
      ...http,
      port: 8080,
      path: "/ok",
      host: "www.example.org",
      statuses: [200, 301],
      intervalMs: 4000,
      timeoutMs: 1000,
      retries: 0,
      fall: 2,
    },
    plain: { ...http, statuses: [200], ...times },
  });
  assert.deepEqual(made.pools.r1.probes, ["web", "plain"]);
  // An answer is kept no longer than a failure takes to be noticed, and half of 300 at least.
  assert.deepEqual([made.policies.r0.ttlSecs, made.policies.r1.ttlSecs], [150, 150]);
  assert.deepEqual(notes, []);
});

test("a service that is always up has no probe, and one that is always down gets no new clients", (t) => {
  const types =
    "s => { plugin => static, state => DOWN }, n => { plugin => null }, u => { plugin => static }";
  const { made } = pools(t, types, "up", "down", "s", "n", "u", "none");
  const drained = Object.values<{ endpoints: { a: { drain?: true } } }>(made.pools).map(
    ({ endpoints }) => endpoints.a.drain === true,
  );
  assert.deepEqual(drained, [false, true, true, true, false, false]);
  assert.equal(made.probes, undefined);
});

test("programs and files become probes, and unsupported service types are reported", (t) => {
  const types = `cmd => { plugin => extmon, direct => true, cmd => [ /bin/ping, "%%ITEM%%" ] }
file => { plugin => extfile, file => /x, def_down => true }
tcp => { plugin => tcp_connect, port => 25, up_thresh => 200
  ok_thresh => 5, color => red }
spare => { plugin => tcp_connect, port => 26 }`;
  const { made, notes } = pools(t, types, "[ cmd, file, tcp ]");
  assert.deepEqual(made.pools.r0.probes, ["cmd", "file", "tcp"]);
  assert.equal(made.probes.tcp.rise, 100);
  const { cmd, file } = made.probes;
  assert.deepEqual([cmd.command, cmd.rise, cmd.fall], [["ping", "{address}"], 1, 1]);
  assert.deepEqual([file.file, file.otherwise, file.rise, file.fall], ["/x", "down", 20, 10]);
  assert.equal(notes.length, 5);
  for (const note of [
    /^config:2: service type cmd: Azimuth runs only programs in node\.commands: link .bin.ping as commands.ping/,
    /^config:4: service type tcp: up_thresh is lowered to 100/,
    /^config:5: service type tcp: ok_thresh is not mapped/,
    /^config:5: service type tcp: color is not mapped/,
    /^config:6: service type spare is left out: nothing uses it/,
  ]) {
    assert.ok(
      notes.some((one) => note.test(one)),
      `${note}\n${notes.join("\n")}`,
    );
  }
});

test("a service type that gdnsd would refuse is refused with its line", (t) => {
  for (const [types, list, message] of [
    ["a => {}", "a", "config:2: service type a has no plugin"],
    ["a => { plugin => ping }", "a", "config:2: service type a: there is no plugin ping"],
    ["a => { plugin => tcp_connect }", "a", "config:2: service type a has no port"],
    ["a => 1", "a", "config:2: service type a must be a hash: write service type a => { … }"],
    ["", "a", "config:4: service type a does not exist"],
  ] as const) {
    assert.deepEqual(pools(t, types, list).notes, [message]);
  }
});

test("a name becomes an unused id", () => {
  assert.equal(chooseFreeId("prod_www", new Map()), "prod_www");
  assert.equal(chooseFreeId("prod www/é", new Map()), "prod-www");
  assert.equal(chooseFreeId("a", new Map([["a", 1]])), "a-2");
  assert.equal(chooseFreeId("é", new Map()), "unnamed");
  assert.ok(chooseFreeId("x".repeat(100), new Map()).length <= 63);
});
