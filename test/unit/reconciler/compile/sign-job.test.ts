// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  isQuickSign,
  runSignJob,
  type SignJob,
} from "../../../../src/reconciler/compile/sign-job.ts";
import { generateKey } from "../../../../src/runtime/keys/key-pair.ts";
import { FLAGS_KSK } from "../../../../src/serving/sign/key-records.ts";
import {
  DAY,
  hostLines,
  keysOf,
  keyUse,
  NOW,
  signedTable,
  sourceWith,
  specWith,
} from "../../../support/dnssec/signed-table.ts";

const { key, pkcs8 } = generateKey(13, FLAGS_KSK);
const spec = specWith({ keys: [keyUse(key)] });
const privateKeys = new Map([[key.id, pkcs8]]);

test("a small zone and an edit are quick; a first signing and a renewal of a larger one are not", () => {
  const table = signedTable();
  const jobOf = (fields: Partial<SignJob>): SignJob => ({
    ...table.inputOf({ spec }),
    privateKeys,
    ...fields,
  });
  assert.equal(isQuickSign(jobOf({ source: sourceWith(hostLines(20)) })), true);
  const source = sourceWith(hostLines(300));
  assert.equal(isQuickSign(jobOf({ source })), false);
  table.sign({ source, spec });
  assert.equal(isQuickSign(jobOf({ nowSecs: NOW + 4 * DAY })), false);
  const edit = jobOf({ source: sourceWith(hostLines(301), [], 2) });
  assert.equal(isQuickSign(edit), true);
  assert.equal(runSignJob(edit).value!.signing!.made, 4);
});

test("signatures from a private key that does not match the DNSKEY are never published", () => {
  const job = { ...signedTable().inputOf({ spec, source: sourceWith("") }), privateKeys };
  const wrong = new Map([[key.id, generateKey(13, FLAGS_KSK).pkcs8]]);
  assert.deepEqual(keysOf(runSignJob({ ...job, privateKeys: wrong })), ["DNSSEC_NOT_VERIFIED"]);
  assert.throws(() => runSignJob({ ...job, privateKeys: new Map() }), /private key/);
});
