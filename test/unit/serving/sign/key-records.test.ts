// SPDX-License-Identifier: Apache-2.0
/** The examples of RFC 6605 §6. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { digest } from "../../../../src/runtime/keys/key-pair.ts";
import {
  dnskeyOf,
  dnskeyRdata,
  dnskeyText,
  dsRdata,
  dsText,
  keyOfDnskey,
} from "../../../../src/serving/sign/key-records.ts";

const P256 =
  "GojIhhXUN/u4v54ZQqGSnyhWJwaubCvTmeexv7bR6edbkrSqQpF64cYbcB7wNcP+e+MAnLr+Wi9xMWyQLc8NAA==";
const P384 =
  "xKYaNhWdGOfJ+nPrL8/arkwf2EY3MDJ+SErKivBVSum1w/egsXvSADtNJhyem5RCOpgQ6K8X1DRSEkrbYQ+OB+v8/uX45NBwY8rp65F6Glur8I/mlVNgF6W/qTI37m40";
const rdataOf = (algorithm: number, text: string, flags = 257) =>
  dnskeyRdata(flags, algorithm, Buffer.from(text, "base64"));

test("a DS has the tag and the digest of its key, whatever the case of the zone's name", () => {
  const apex = nameFromText("Example.NET.")!;
  assert.equal(
    dsText(dsRdata(apex, rdataOf(13, P256), 2, digest)).toLowerCase(),
    "55648 13 2 b4c8c1fe2e7477127b27115656ad6256f424625bf5c1e2770ce6d6e37df61d17",
  );
  assert.equal(
    dsText(dsRdata(apex, rdataOf(14, P384), 4, digest)).toLowerCase(),
    "10771 14 4 72d7b62976ce06438e9c0bf319013cf801f09ecc84b8d7e9495f27e305c6a9b0563a9b5f4d288405c3008a946df983d6",
  );
});

test("the id of a key depends on its algorithm, and not on its flags", () => {
  const key = keyOfDnskey(rdataOf(13, P256), digest);
  assert.equal(dnskeyText(dnskeyOf(key)), `257 3 13 ${P256}`);
  assert.equal(keyOfDnskey(rdataOf(13, P256, 256), digest).id, key.id);
  assert.notEqual(keyOfDnskey(rdataOf(14, P256), digest).id, key.id);
});
