// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { convert, OLD_COOKIE, v4 } from "../../../../support/migration/import-settings.ts";

test("the networks of a blackhole are in no access list and no list of servers", (t) => {
  const of = (blackhole: string, allowed: string) =>
    convert(
      t,
      "bind",
      `key k { algorithm hmac-sha256; secret "${OLD_COOKIE}"; };
      acl bogus { 10/9; 192.0.2.2; }; options { blackhole { ${blackhole} }; };
      zone "a.example" { type secondary; primaries { 192.0.2.1; 192.0.2.2; }; notify no;
        allow-transfer { ${allowed} }; };`,
    );
  const { zones, remotes, told } = of("!10.64/10; bogus;", "10/8; 192.0.2.2; 192.0.2.3;");
  assert.deepEqual(zones["a.example"].allowTransfer, ["10.64.0.0/10", "10.128.0.0/9", "192.0.2.3"]);
  assert.deepEqual(Object.values(remotes), [{ addresses: v4.addresses }]);
  assert.match(told[0]!, /blackhole: .* these get REFUSED/);
  assert.deepEqual(
    of("192/2;", "key k;").zones["a.example"],
    undefined,
    "its primaries are in the blackhole",
  );
  const keyed = ["64.0.0.0/2", "128.0.0.0/1", "::/0"].map((prefix) => ({ prefix, key: "k" }));
  assert.deepEqual(of("0/2;", "key k;").zones["a.example"].allowTransfer, keyed);
  assert.equal(of("localnets;", "any;").zones["a.example"].allowTransfer, undefined);
});

test("a blackhole gets no answers, unless allowQuery cannot list all other networks", (t) => {
  const of = (blackhole: string) =>
    convert(
      t,
      "bind",
      `options { blackhole { ${blackhole} }; }; zone a.example { type primary; file "a"; };`,
    );
  const clientsOf = (blackhole: string) => of(blackhole).zones["a.example"]?.allowQuery;
  assert.deepEqual(clientsOf("0/2;"), ["64.0.0.0/2", "128.0.0.0/1", "::/0"]);
  assert.deepEqual(clientsOf("!10/8; any;"), ["10.0.0.0/8"]);

  const many = Array.from({ length: 20 }, (_, i) => `${i + 11}.1.2.3;`).join(" ");
  assert.equal(clientsOf(many), undefined);
  assert.match(of(many).told[0]!, /Azimuth answers their queries/);
  assert.deepEqual(of("!localnets; any;").zones, {});
});
