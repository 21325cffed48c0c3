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
  assert.match(told[0]!, /blackhole: .* Azimuth answers their queries/);
  assert.deepEqual(
    of("192/2;", "key k;").zones["a.example"],
    undefined,
    "its primaries are in the blackhole",
  );
  const keyed = ["64.0.0.0/2", "128.0.0.0/1", "::/0"].map((prefix) => ({ prefix, key: "k" }));
  assert.deepEqual(of("0/2;", "key k;").zones["a.example"].allowTransfer, keyed);
  assert.equal(of("localnets;", "any;").zones["a.example"].allowTransfer, undefined);
});
