// SPDX-License-Identifier: Apache-2.0
/** Options of gdnsd: where it listens, what has a twin, and a note for all others. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { convertGdnsd } from "../../../../support/migration/gdnsd.ts";

test("each form of listen is converted", (t) => {
  const listen = (text: string) => convertGdnsd(t, `options => { ${text} }`).made.node.listen;
  assert.deepEqual(listen(""), ["*:53"]);
  assert.deepEqual(listen("listen => any, dns_port => 5353"), ["*:5353"]);
  assert.deepEqual(listen("listen => 192.0.2.1"), ["192.0.2.1:53"]);
  assert.deepEqual(
    listen(
      'dns_port => 54, listen => [ 0.0.0.0, "192.0.2.2:55", 2001:DB8::1, "[::1]:56", "[::2]" ]',
    ),
    ["0.0.0.0:54", "192.0.2.2:55", "[2001:DB8::1]:54", "[::1]:56", "[::2]:54"],
  );
});

test("a listener for the PROXY protocol does not become a plain one", (t) => {
  const text = `options => { listen => {
  127.0.0.1:5300 => { tcp_proxy => true }
  192.0.2.1 => { udp_threads => 4 }
  nowhere.example => {}
} }`;
  const { made, notes } = convertGdnsd(t, text);
  assert.deepEqual(made.node.listen, ["192.0.2.1:53"]);
  assert.deepEqual(notes, [
    "config:2: listen: 127.0.0.1:5300 is left out: write it in `node.proxy`",
    "config:3: listen: udp_threads of 192.0.2.1 is not mapped",
    "config:4: listen: nowhere.example is left out: it is not an address",
  ]);
});

test("without a convertible address the server listens on loopback only", (t) => {
  const { made } = convertGdnsd(
    t,
    "options => { listen => { 127.0.0.1:54 => { tcp_proxy => true } } }",
  );
  assert.deepEqual(made.node.listen, ["127.0.0.1:53"]);
});

test("options with an equivalent are converted, and the others get a note", (t) => {
  const text = `options => {
  nsid_ascii => fra1, chaos_response => none, disable_cookies => true, tcp_timeout => 20
  max_edns_response => 1400, max_edns_response_v6 => 1232
  udp_threads => 4
  lock_mem => true
  zones_strict_data => true
  run_dir => /run/x
}`;
  const { made, notes } = convertGdnsd(t, text);
  assert.deepEqual(made.node, {
    listen: ["*:53"],
    identity: { nsid: "fra1", version: "none" },
    cookies: { enabled: false },
    limits: { tcpIdleSecs: 20 },
    udpPayloadSizeMax: 1232,
  });
  assert.equal(notes.length, 3);
  assert.match(
    notes[0]!,
    /^config:4: options: udp_threads is not mapped: there is a thread for each/,
  );
});

test("wrong values are reported with their line", (t) => {
  for (const [text, message] of [
    ["dns_port => 0", 'dns_port must be an integer from 1 to 65535, not "0"'],
    ["listen => { a => 1 }", "listen: a must be a hash"],
    ["edns_client_subnet => maybe", 'edns_client_subnet must be true or false, not "maybe"'],
    ["nsid_ascii => []", "nsid_ascii must be a single value, not an array"],
  ]) {
    const { made, notes } = convertGdnsd(t, `options => {\n${text} }`);
    assert.equal(made, null);
    assert.deepEqual(notes, [`config:2: ${message}`]);
  }
});
