// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { extractDatabase } from "../../../../src/features/databases/archive.ts";
import { countryMmdb } from "../../../support/daemon.ts";
import { tarArchive } from "../../../support/packages/tar.ts";

const DATABASE = Buffer.from(countryMmdb({ "44.0.0.0/9": "US" }));

const licence = { name: "City_20261220/LICENSE.txt", content: Buffer.from("text") };
const archive = tarArchive({ name: "City_20261220/", type: "5" }, licence, {
  name: "City_20261220/City.mmdb",
  content: DATABASE,
});

async function refusal(octets: Uint8Array, sizeMax?: number): Promise<string> {
  const found = await extractDatabase(octets, sizeMax);
  return typeof found === "string" ? found : "accepted";
}

test("the database is found in the archives that vendors offer", async () => {
  for (const offered of [DATABASE, gzipSync(DATABASE), archive, gzipSync(archive)]) {
    const found = await extractDatabase(offered);
    assert.ok(typeof found !== "string" && DATABASE.equals(found));
  }
  assert.match(await refusal(gzipSync(tarArchive(licence))), /^the archive has no MaxMind data/);
  assert.match(await refusal(archive.subarray(0, 2100)), /^the archive is damaged or incomplete/);
  assert.match(await refusal(gzipSync(DATABASE).subarray(0, 60)), /^it cannot be unpacked: /);
  const large = gzipSync(Buffer.alloc(5000));
  assert.equal(await refusal(large, 4000), "it has more than 4000 bytes when unpacked");
  assert.match(await refusal(Buffer.from("PK\x03\x04")), /^it is not a MaxMind database/);
});

test("a member with a negative size is refused", async () => {
  const offered = tarArchive({ name: "City.mmdb", size: "-0000001000" });
  assert.match(await refusal(offered), /^the archive is damaged or incomplete/);
});

test("a folder entry that claims a size is skipped", async () => {
  const offered = tarArchive(
    { name: "a/", type: "5", size: "1000" },
    { name: "a/b", content: DATABASE },
  );
  assert.equal(await refusal(offered), "accepted");
});
