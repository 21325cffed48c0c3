// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { repairSharedFiles } from "../../../src/cluster/repair.ts";
import { octetsDigest } from "../../../src/state/config/text-digest.ts";
import { formatRevisionStamp, treeText } from "../../../src/state/revision/revision.ts";
import { createFolder } from "../../support/control.ts";

const FILES = { "azimuth.yaml": "1", "zones/lost": "lost", cut: "a whole zone", flushed: "a zone" };
const copyOf = (text: string): string => `cluster/files/${octetsDigest(Buffer.from(text))}`;

for (const [list, place] of [
  ["loaded", "config"],
  ["staged-loaded", "staged"],
]) {
  test(`files in ${place} that are missing or cut short are written again, and so are their copies`, (t) => {
    const { folder, write } = createFolder(t);
    assert.deepEqual(repairSharedFiles(folder), []);
    const at = (path: string): string => `cluster/${place}/${path}`;
    const textOf = (path: string) => readFileSync(join(folder, path), "utf8");
    const rows = Object.entries(FILES);
    for (const [path, text] of rows) for (const one of [at(path), copyOf(text)]) write(one, text);
    const tree = new Map(rows.map(([path, text]) => [path, octetsDigest(Buffer.from(text))]));
    write(`cluster/${list}`, formatRevisionStamp(1, treeText(tree)));
    assert.deepEqual(repairSharedFiles(folder), []);

    write(at("azimuth.yaml"), "2");
    rmSync(join(folder, at("zones")), { recursive: true });
    write(at("cut"), "a whole");
    write(at("flushed"), "updated");
    assert.equal(repairSharedFiles(folder).length, 3);
    const texts = Object.keys(FILES).map((path) => textOf(at(path)));
    assert.deepEqual(texts, ["1", "lost", "a whole zone", "updated"]);

    write(copyOf("lost"), "lo");
    assert.equal(repairSharedFiles(folder).length, 1);
    assert.equal(textOf(copyOf("lost")), "lost");
    write(copyOf("lost"), "lo");
    write(at("zones/lost"), "l");
    assert.match(repairSharedFiles(folder).join(), /copy both from another server$/);
  });
}
