// SPDX-License-Identifier: Apache-2.0
/** The decision by zone, name and type. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type, typeNumber } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { evaluateZoneRights } from "../../../../src/steering/resource/rights.ts";
import type { Rights } from "../../../../src/steering/resource/types.ts";

const apex = nameFromText("Example.org")!;
const zones = ["example.org"];

function denied(rights: Rights, record: string, present?: readonly number[]): string | null {
  const [name, type] = record.split(" ");
  const target = { owner: nameFromText(name!, apex)!, type: typeNumber(type!) };
  return evaluateZoneRights(rights, apex).firstDenied([target], present && (() => present));
}

test("R1: the first rule that matches decides, and without one the change is refused", () => {
  const rights = [
    { zones: ["example.net"] },
    { zones, names: ["www"], types: ["a"], deny: true },
    { zones, names: ["**.www"], exceptTypes: ["NS"] },
    { zones, names: ["sub.www"], types: ["NS"] },
  ];
  assert.equal(denied(rights, "WWW A"), "www.example.org. A");
  assert.equal(denied(rights, "www AAAA"), null);
  assert.equal(denied(rights, "x.www A"), null);
  assert.equal(denied(rights, "x.www NS"), "x.www.example.org. NS");
  assert.equal(denied(rights, "sub.www NS"), null);
  assert.equal(denied(rights, "mail A"), "mail.example.org. A");
  assert.equal(denied([], "www A"), "www.example.org. A");
});

test("R2: a zone is seen with any right in it, and managed only without an earlier denial", () => {
  const of = (...rights: Rights): string => {
    const { mayRead, mayManage } = evaluateZoneRights(rights, apex);
    return `${mayRead ? "read" : ""}${mayManage ? " manage" : ""}`;
  };
  const all = { zones: ["**"], manage: true };
  assert.equal(of({ zones: ["example.net"], manage: true }), "");
  assert.equal(of({ zones }), "read");
  assert.equal(of({ zones, types: ["TXT"] }, all), "read manage");
  assert.equal(of({ zones, types: ["TXT"], deny: true }, all), "read");
  assert.equal(of({ zones, types: ["TXT"], deny: true }), "");
  assert.equal(of({ zones, deny: true }, all), "");
});

test("R3: deleting a whole name needs the right for each of its types", () => {
  const txt = { zones, types: ["TXT"] };
  assert.equal(denied([txt], "a ANY", [Type.TXT]), null);
  assert.equal(denied([txt], "a ANY", [Type.TXT, Type.A]), "a.example.org. A");
  const never = { zones, types: ["ANY"], deny: true };
  assert.equal(denied([txt, never], "a ANY", [Type.TXT]), "a.example.org. ANY");
  assert.equal(denied([{ zones }, never], "a ANY", [Type.TXT]), null);
});

test("if the types of a name are unknown, ANY needs the right for all types", () => {
  assert.equal(denied([{ zones }], "a ANY"), null);
  assert.notEqual(denied([{ zones, exceptTypes: ["NS"] }], "a ANY"), null);
  assert.notEqual(denied([{ zones, types: ["A"], deny: true }, { zones }], "a ANY"), null);
});
