// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { openLine } from "../../../../src/cluster/signed/line.ts";
import { TransferSigns } from "../../../../src/features/transfers/transfer-signs.ts";
import { openSentSurvey } from "../../../../src/features/zones/sent-survey.ts";
import { SENT_LINE } from "../../../../src/runtime/dataplane/transfer-link.ts";
import { SentSerials } from "../../../../src/serving/transfer/sent-serials.ts";
import { recordFinding, SerialChecks } from "../../../../src/serving/transfer/serial-checks.ts";

const [NS2, OTHER] = ["192.0.2.2", "192.0.2.3"];
const zoneOf = (apex: string) => ({ transfer: { primaries: apex === "copy." ? ["hidden"] : [] } });

/** The zones have changed, and their secondary has the state `unknown`. */
function createSigns(zones: readonly string[], askSent?) {
  const [clock, sent, checks] = [{ now: 0 }, new SentSerials(), new SerialChecks()];
  const signs = new TransferSigns({ zoneOf, askSent }, sent, () => clock.now);
  signs.noteChange("early.");
  clock.now = 60_000;
  for (const apex of zones) {
    checks.setSecondaries(apex, new Map([["ns2", ["ns2"]]]), 0);
    const finding = { serial: null, isUnreadable: true, error: "REFUSED" };
    recordFinding(checks.listOfZone(apex)[0], finding, { ours: 1, notify: "acknowledged", now: 0 });
    signs.noteChange(apex);
  }
  const secondary = checks.secondaries.get("ns2");
  const find = (apex: string, ours = 2) =>
    signs.findTransferred({ apex, secondary }, new Set([OTHER]), ours);
  return { clock, sent, signs, find };
}

test("only a primary zone that has changed since the start must be transferred", async () => {
  const { signs, find } = createSigns(["a.", "copy.", "removed."]);
  signs.forget("removed.");
  assert.equal(await find("a."), null);
  for (const apex of ["copy.", "early.", "same.", "removed."])
    assert.equal(await find(apex), undefined);
});

test("a transfer counts from any address but those of the other secondaries", async () => {
  const { sent, find } = createSigns(["a."]);
  sent.note(["a.", NS2, 1]);
  sent.note(["a.", OTHER, 2]);
  assert.equal(await find("a."), 1);
  sent.note(["a.", "198.51.100.7", 2]);
  assert.equal(await find("a."), 2);
});

test("transfers from other servers count, and one question covers many zones", async (t) => {
  const HIGH = 2 ** 32 - 1;
  const elsewhere = new SentSerials();
  elsewhere.note(["b.", "2001:db8::2", HIGH]);
  // The survey reaches one server, whose two threads share the line with those of the asker.
  let surveys = 0;
  const control = openSentSurvey("/signs", {
    survey({ zones }) {
      surveys += 1;
      return control.answer(zones);
    },
  });
  const listSent = async (zones) => zones.flatMap((apex) => elsewhere.list(apex));
  const line = openLine("/signs", listSent, SENT_LINE);
  // The lines do not keep the process alive.
  const timer = setInterval(() => {}, 1000);
  t.after(() => [control.close(), line.close(), clearInterval(timer)]);

  const { clock, find } = createSigns(["a.", "b.", "c."], line.ask);
  assert.deepEqual(
    [await find("a."), await find("b.", HIGH), await find("c.")],
    [null, HIGH, null],
  );
  assert.equal(surveys, 1);

  elsewhere.note(["a.", NS2, 2]);
  clock.now += 10_000;
  assert.equal(await find("a."), 2);
});
