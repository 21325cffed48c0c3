// SPDX-License-Identifier: Apache-2.0
/** Spoiled exports of providers: each is converted, or refused in one line, in bounded time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { convertZoneExport, findExportedZoneName } from "../../src/dns/formats/convert.ts";
import { Unreadable } from "../../src/dns/formats/records.ts";
import { fuzz } from "../support/fuzz.ts";
import { EXPORTS } from "../support/migration/exports.ts";

const { route53, powerdns, google, octodns, tinydns, ...zoneFiles } = EXPORTS;

const KINDS = {
  "zone files": [
    Object.values(zoneFiles),
    [" ", "\n", "(", '"', "\\", ";", "a.", "1 ", "\n$ORIGIN x", "\n@ 1 AWS ALIAS A @"],
  ],
  JSON: [
    [route53, powerdns],
    [" ", "[", '"', "\\\\", "\\n", "a.", '\\"', "null"],
  ],
  YAML: [
    [google, octodns],
    [" ", "\n", "[", "- ", "*same", "\n---\n", "'", "a.", "\n<<: *same"],
  ],
  tinydns: [[tinydns], [":", ".", "\\", "\n", " ", "a.", "\n.k.a.test", "\xff"]],
} as const;

function finish<T>(work: Generator<void, T>): T {
  for (let step = work.next(); ; step = work.next()) if (step.done) return step.value;
}

function read(octets: Buffer): void {
  const file = { text: octets.toString("latin1"), encoding: "latin1" } as const;
  try {
    const { text, ownLines } = finish(convertZoneExport(file, "a.test."));
    for (const line of text.split("\n").slice(ownLines))
      assert.match(line, /^$|^[^ $]+ \S+ IN [^ ]+ /);
    finish(findExportedZoneName(file));
  } catch (error) {
    if (!(error instanceof Unreadable)) throw error;
    assert.doesNotMatch(error.message, /\n/);
  }
}

for (const [kind, [samples, pieces]] of Object.entries(KINDS))
  test(kind, () => fuzz({ samples: samples.map(({ text }) => text), pieces, read, size: 65_536 }));
