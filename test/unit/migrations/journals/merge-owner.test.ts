// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type, typeText } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import type { RRset } from "../../../../src/dns/zone/records.ts";
import { mergeOwner } from "../../../../src/migrations/journals/merge-owner.ts";
import { baseOf } from "../../../../src/state/store/zone-rows.ts";

const APEX = nameFromText("example.org.")!;
const WWW = nameFromText("www.example.org.")!;

interface Case {
  /** Each letter is a record. */
  readonly file: string;
  readonly row?: string;
  readonly removed?: string;
  readonly added?: string;
  readonly type?: number;
  readonly rowType?: number;
  readonly owner?: Uint8Array;
  readonly ttls?: readonly [row: number, journal: number];
}

/** The rows that change, and the losses. */
function merge(given: Case): string {
  const { type = Type.TXT, rowType = type, owner = WWW, ttls = [60, 60] } = given;
  const records = (letters = "") =>
    [...letters].map((one) => Uint8Array.of(1, one.charCodeAt(0), 0));
  const file = { owner, type, ttl: 60, rdatas: records(given.file) };
  const row = {
    owner,
    type: rowType,
    ttl: ttls[0],
    rdatas: records(given.row),
    base: baseOf(file),
  };
  const [removed, added] = [records(given.removed), records(given.added)];
  const changes = [{ type, removed, added, ttl: added.length > 0 ? ttls[1] : null }];
  const { rows, lost } = mergeOwner(
    APEX,
    { owner, inFile: given.file === "" ? [] : [file], changes },
    given.row === undefined ? [] : [row],
  );
  for (const one of rows) assert.equal(one.base, baseOf(file));
  const text = ({ type, ttl, rdatas }: RRset): string =>
    `${typeText(type)} ${ttl} ${rdatas.map((one) => String.fromCharCode(one[1]!)).join("") || "-"}`;
  return [...rows.map(text), ...lost.map((one) => `lost ${text(one)}`)].join(", ");
}

test("without a row the journal is applied to the file, also to an edited one", () => {
  assert.equal(merge({ file: "a", removed: "a", added: "b" }), "TXT 60 b");
  assert.equal(merge({ file: "a", removed: "a" }), "TXT 60 -");
  assert.equal(merge({ file: "c", removed: "a", added: "b" }), "TXT 60 cb");
  assert.equal(merge({ file: "b", removed: "a", added: "b" }), "");
  const cname = { file: "c", removed: "a", added: "b", type: Type.CNAME };
  assert.equal(merge(cname), "lost CNAME 60 b");
});

test("changes that do not contradict each other are united", () => {
  assert.equal(merge({ file: "", row: "a", added: "b" }), "TXT 60 ab");
  assert.equal(merge({ file: "ab", row: "b", removed: "b" }), "TXT 60 -");
  assert.equal(merge({ file: "a", row: "b", added: "c" }), "TXT 60 bc");
  assert.equal(merge({ file: "a", row: "b", removed: "a", added: "b" }), "");
  assert.equal(
    merge({ file: "ab", row: "b", removed: "ab", added: "ab", ttls: [60, 5] }),
    "TXT 5 b",
  );
  assert.equal(merge({ file: "a", row: "a", added: "b", ttls: [5, 60] }), "TXT 5 ab");
});

test("of two contradictory changes one is kept, and the other is reported as lost", () => {
  const twice = { file: "a", row: "b", removed: "a", added: "c" };
  assert.equal(merge(twice), "TXT 60 c, lost TXT 60 b");
  assert.equal(merge({ ...twice, row: "" }), "TXT 60 c, lost TXT 60 -");
  assert.equal(
    merge({ file: "", row: "a", added: "b", type: Type.CNAME }),
    "CNAME 60 b, lost CNAME 60 a",
  );
  assert.equal(merge({ file: "", row: "a", rowType: Type.CNAME, added: "b" }), "lost TXT 60 b");
  assert.equal(merge({ file: "", row: "a", added: "b", ttls: [7, 9] }), "TXT 9 ab, lost TXT 7 a");
  const servers = { file: "ab", row: "b", removed: "b", type: Type.NS, owner: APEX };
  assert.equal(merge(servers), "NS 60 a, lost NS 60 b");
});
