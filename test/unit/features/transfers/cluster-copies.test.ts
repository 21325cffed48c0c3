// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { fetchCopy, readCopyPiece } from "../../../../src/features/transfers/cluster-copies.ts";
import { createSecondaries } from "../../../../src/features/transfers/secondaries.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import type { CopyQuestion } from "../../../../src/runtime/dataplane/transfer-link.ts";
import { appendSavedDifference } from "../../../../src/state/store/saved-zones.ts";
import { createFolder } from "../../../support/control.ts";
import { until, zoneText } from "../../../support/daemon.ts";
import {
  findSavedZone,
  savedPath,
  saveZone,
  textOfVersion,
  versionOfText,
} from "../../../support/zones/saved-zones.ts";
import { startSimplePrimary } from "../../../support/zones/simple-primary.ts";
import { wantedZone } from "../../../support/zones/transfer-thread.ts";

const HOUR_MS = 3_600_000;
const LARGE = zoneText(5, Array.from({ length: 20_000 }, (_, i) => `h${i} A 192.0.2.1`).join("\n"));

/** `beforePiece` runs on the voter. */
function createPair(t: TestContext, text: string, beforePiece = (_: CopyQuestion) => {}) {
  const { folder } = createFolder(t);
  const [original, copy] = ["original", "copy"].map((name) =>
    wantedZone("example.org.", {}, { file: savedPath(folder, "example.org.", name) }),
  );
  saveZone(original!.file, versionOfText(text));

  const times = { refreshSecs: 60, retrySecs: 60, expireSecs: 86_400 };
  const timers = { serial: 5, times, confirmedAt: Date.now(), expiresAt: Date.now() + HOUR_MS };
  const context = {
    memory: { table: { u8: { length: 2 ** 24 } } },
    check: async () => null,
    count() {},
    log: { error() {} },
    async askCopy(question: CopyQuestion) {
      beforePiece(question);
      return readCopyPiece(original!, timers, question);
    },
  };
  const fetch = (zone = copy!) =>
    fetchCopy(
      context as never,
      { zone, kept: { pack: { add: () => false }, async writeAhead() {} } },
      new AbortController().signal,
    );
  return { original: original!.file, copy: copy!, timers, context, fetch };
}

test("one-version: a large zone is copied without what is appended meanwhile", async (t) => {
  const difference = { serial: 6, wire: versionOfText("more 60 TXT a").wire };
  const pair = createPair(t, LARGE, ({ at }) => {
    if (at > 0) appendSavedDifference(pair.original, findSavedZone(pair.original)!, difference);
  });
  const { timers, version } = (await pair.fetch())!;
  assert.deepEqual(
    [timers.serial, textOfVersion(version)],
    [5, textOfVersion(versionOfText(LARGE))],
  );
});

test("one-version: pieces of two versions are not mixed", async (t) => {
  const pair = createPair(t, LARGE, ({ at }) => {
    if (at > 0) saveZone(pair.original, versionOfText(LARGE.replaceAll("2.1", "2.2")));
  });
  await assert.rejects(pair.fetch(), /replaced/);
});

test("same-expiry: a voter with a fast clock does not extend a zone's life or hand out an expired zone", async (t) => {
  const { timers, context, fetch } = createPair(t, zoneText(5));
  const { askCopy } = context;
  const { now } = Date;
  timers.expiresAt += 5 * HOUR_MS;
  context.askCopy = (question) => {
    const ahead = t.mock.method(Date, "now", () => now() + 5 * HOUR_MS);
    return askCopy(question).finally(() => ahead.mock.restore());
  };
  assert.ok((await fetch())!.timers.expiresAt <= Date.now() + HOUR_MS);

  timers.expiresAt -= HOUR_MS;
  assert.equal(await fetch(), null);
});

test("checked: a zone with errors, another zone and other settings are refused", async (t) => {
  const { copy, fetch } = createPair(t, zoneText(5, "@ CNAME other."));
  await assert.rejects(fetch(), /has errors/);
  assert.equal(await fetch({ ...copy, apex: "example.net." }), null);
  assert.equal(await fetch({ ...copy, dropsSignatures: true }), null);
});

test("S7: zones that wait behind a silent primary are copied once one of them has failed", async (t) => {
  const apexes = Array.from({ length: 20 }, (_, i) => `z${i}.example.`);
  const primary = await startSimplePrimary(t, {
    manner: () => (primary.asked.length === 1 ? "closes" : "silent"),
  });
  const addresses = [{ host: "127.0.0.1", port: primary.port }];
  const asked = new Set<string>();
  const context = {
    memory: createMemory(16),
    watch: { read: () => null },
    log: { warn() {} },
    report() {},
    remoteOf: (id: string) => ({ id, addresses, key: null, source: null, tls: null }),
    askCopy: async ({ apex }: CopyQuestion) => void asked.add(apex),
  };
  const secondaries = createSecondaries(context as never, () => null);
  t.after(() => secondaries.close());

  const put = apexes.map((apex) =>
    wantedZone(apex, { primaries: ["hidden"] }, { file: savedPath("/dev/null", apex) }),
  );
  secondaries.wanted({ removed: [], put, isWhole: true });
  await until("the last zone is asked for", () => asked.has(apexes.at(-1)!));
  assert.ok(!primary.asked.includes(`AXFR ${apexes.at(-1)}`));
});
