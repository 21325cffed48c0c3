// SPDX-License-Identifier: Apache-2.0
/** New versions of a database from a web server of the test: what comes into use, and what does not. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { gzipSync } from "node:zlib";
import { prepareCandidatePath, readNote } from "../../../../src/features/databases/files.ts";
import {
  putDatabase,
  rollbackDatabase,
  updateDatabase,
} from "../../../../src/features/databases/install.ts";
import type { DatabaseConfig } from "../../../../src/state/config/node/databases.ts";
import { countryMmdb } from "../../../support/daemon.ts";
import { longTest } from "../../../support/long.ts";
import { TRIAL_CONFIG, trialFolder } from "../../../support/steering/trial.ts";

const FIRST = countryMmdb({ "0.0.0.0/1": "US", "128.0.0.0/1": "DE" });
/** One address in 32 is elsewhere. */
const SECOND = countryMmdb({ "0.0.0.0/1": "US", "128.0.0.0/1": "DE", "8.0.0.0/5": "DE" });
/** Nobody is in the United States. */
const WRONG = countryMmdb({ "0.0.0.0/1": "DE", "128.0.0.0/1": "DE" });

const sum = (octets: Uint8Array): string => createHash("sha256").update(octets).digest("hex");

async function startVendor(t: TestContext) {
  const asked: string[] = [];
  let answer = (_: IncomingMessage, response: ServerResponse): void => void response.end();
  const server = createServer((request, response) => {
    asked.push(`${request.url} ${request.headers.authorization ?? "-"}`);
    answer(request, response);
  });
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  return {
    asked,
    url: `http://127.0.0.1:${port}`,
    /** Offers a version, with its checksum at /sum and an ETag. */
    offer(octets: Uint8Array, checksum = sum(octets)) {
      answer = (request, response) => {
        if (request.url === "/sum") return void response.end(`${checksum}  city.tar.gz\n`);
        const etag = `"${sum(octets).slice(0, 8)}"`;
        response.setHeader("etag", etag);
        response.statusCode = request.headers["if-none-match"] === etag ? 304 : 200;
        response.end(response.statusCode === 304 ? undefined : octets);
      };
    },
    say(status: number) {
      answer = (_, response) => void response.writeHead(status).end();
    },
  };
}

function site(t: TestContext, url: string) {
  const { folder, write } = trialFolder(t);
  const config = write("azimuth.yaml", TRIAL_CONFIG);
  const file = write("country.mmdb", FIRST);
  const database: DatabaseConfig = {
    ...{ id: "country", file, url: `${url}/db`, checksumUrl: "", user: "", secretFile: "", ca: "" },
    ...{ everyMs: 1000, movedMax: 0.1 },
  };
  return { folder, write, config, file, database, inUse: () => readFileSync(file) };
}

test("a new version is compared and used, an equal one is not sent again", async (t) => {
  const vendor = await startVendor(t);
  const { config, database, inUse, file } = site(t, vendor.url);
  vendor.offer(gzipSync(SECOND));
  const dry = await updateDatabase(database, { config, dryRun: true });
  assert.deepEqual([dry.result, dry.report!.cases[0]!.names.length], ["new", 2]);
  assert.ok(
    inUse().equals(FIRST) && !existsSync(`${file}.json`) && !existsSync(prepareCandidatePath(file)),
  );
  const first = await updateDatabase(database, { config });
  assert.equal(first.result, "updated");
  assert.match(first.detail, /^\d\.\d % of the clients of api\.example\.org\. move$/);
  assert.ok(inUse().equals(SECOND));
  assert.equal((await updateDatabase(database, { config })).result, "current");

  await t.test("one command restores the previous version, which then stays in use", async () => {
    assert.equal(rollbackDatabase(database).result, "restored");
    assert.ok(inUse().equals(FIRST));
    assert.equal((await updateDatabase(database, { config })).result, "current");
    assert.ok(inUse().equals(FIRST));
    assert.equal(readNote(file).state, "restored");
    rollbackDatabase(database);
    assert.ok(inUse().equals(SECOND));
  });

  await t.test(
    "a version that moves too many clients is refused, unless it is forced",
    async () => {
      vendor.offer(WRONG);
      const refused = await updateDatabase(database, { config });
      assert.equal(refused.result, "refused");
      assert.match(
        refused.detail,
        /^\d+\.\d % of the clients .* would move; POP iad would lose all/,
      );
      assert.equal((await updateDatabase(database, { config })).result, "refused");
      assert.ok(inUse().equals(SECOND));
      assert.equal((await updateDatabase(database, { config, force: true })).result, "updated");
      assert.ok(inUse().equals(WRONG));
    },
  );

  await t.test("a failure keeps the version in use, and is counted", async () => {
    const failure = async (wanted: RegExp, change: Partial<DatabaseConfig> = {}) => {
      const { result, detail } = await updateDatabase({ ...database, ...change }, { config });
      assert.equal(result, "failed");
      assert.match(detail, wanted);
    };
    vendor.say(503);
    await failure(/^the server answered with status 503$/);
    vendor.offer(Buffer.from("<html>Please log in</html>"));
    await failure(/^it is not a MaxMind database/);
    vendor.offer(SECOND.subarray(0, SECOND.length - 200));
    await failure(/./);
    assert.equal(readNote(file).failures, 3);
    assert.ok(inUse().equals(WRONG));
  });
});

test("a download uses the vendor's checksum, account and secret", async (t) => {
  const vendor = await startVendor(t);
  const { config, write, ...rest } = site(t, vendor.url);
  const database = {
    ...rest.database,
    file: `${rest.file}.first`,
    checksumUrl: `${vendor.url}/sum`,
    url: `${vendor.url}/db?key={secret}`,
    user: "42",
    secretFile: write("license", "abc_mmk\n"),
  };
  vendor.offer(SECOND, "0".repeat(64));
  const { result, detail } = await updateDatabase(database, { config });
  assert.deepEqual([result, /checksum of its vendor/.test(detail)], ["failed", true]);
  vendor.offer(SECOND);
  const first = await updateDatabase(database, { config });
  assert.deepEqual([first.result, first.detail], ["updated", "it is the first version"]);
  vendor.asked.length = 0;
  assert.equal((await updateDatabase(database, { config })).result, "current");
  const account = `Basic ${Buffer.from("42:abc_mmk").toString("base64")}`;
  assert.deepEqual(vendor.asked, [`/sum ${account}`]);
  write("license", "");
  assert.match((await updateDatabase(database, { config })).detail, /^secretFile: .*token/);
});

test("an uploaded version is checked like a download", async (t) => {
  const { config, database, inUse, write } = site(t, "http://127.0.0.1:9");
  assert.equal((await putDatabase(database, gzipSync(WRONG), { config })).result, "refused");
  write("azimuth.yaml", "zones: [");
  const { result, detail } = await putDatabase(database, SECOND, { config });
  assert.deepEqual([result, /cannot be compared: .*has errors/.test(detail)], ["failed", true]);
  assert.equal((await putDatabase(database, SECOND, { config, force: true })).result, "updated");
  assert.ok(inUse().equals(SECOND));
});

longTest("a failing strategy does not block a database update", async (t) => {
  const { config, database, write, inUse } = site(t, "");
  const withNode = TRIAL_CONFIG.replace("state: state }", "state: state, strategies: own }");
  write("azimuth.yaml", withNode.replace("{ pool: web }", "{ pool: web, strategy: west }"));
  write(
    "own/west.ts",
    "export const name = 'west'; export function score() { throw new Error('no'); }",
  );
  assert.equal((await putDatabase(database, SECOND, { config })).result, "updated");
  assert.ok(inUse().equals(SECOND));
});

longTest("a version that somebody else has put in place meanwhile stays", async (t) => {
  const { config, database, inUse, write } = site(t, "");
  const slow = putDatabase(database, SECOND, { config });
  write("country.mmdb", WRONG);
  assert.deepEqual(await slow, {
    ...{ result: "failed", report: null },
    detail: "another update replaced the database meanwhile: try again",
  });
  assert.ok(inUse().equals(WRONG));
});

test("a version that has lost all IPv6 networks is refused", async (t) => {
  const { config, database, inUse, write } = site(t, "");
  const both = countryMmdb({ "0.0.0.0/1": "US", "128.0.0.0/1": "DE", "2600::/12": "US" });
  write("country.mmdb", both);
  const { result, detail } = await putDatabase(database, FIRST, { config });
  assert.equal(result, "refused");
  assert.equal(detail, "it has no IPv6 networks, but the version in use has some");
  assert.ok(inUse().equals(both));
});
