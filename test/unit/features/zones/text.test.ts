// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  formatSteeredNames,
  formatZoneDetails,
  formatZoneTable,
} from "../../../../src/features/zones/text.ts";
import { zone } from "../../app/api/sample.ts";

const NOW = Date.parse("2026-11-22T13:30:00.000Z");

test("a file zone is shown with its age, its steering and its faults", () => {
  const steered = [{ owner: "www.example.org.", types: ["A", "AAAA"], policy: "nearest" }];
  const text = formatZoneDetails({ ...zone, steered, faults: ["z:1:1 warning X"] }, NOW, false);
  assert.deepEqual(text.split("\n"), [
    "zone     example.org.",
    "state    loaded",
    "serial   2026112203",
    "owners   12",
    "source   file",
    "file     /etc/azimuth/zones/example.org",
    "loaded   2026-11-22T10:00:00.000Z, 3 h ago",
    "answers  -",
    "steered  www.example.org. A AAAA (nearest)",
    "",
    "faults of the last load",
    "  z:1:1 warning X",
    "",
  ]);
});

test("a secondary zone is shown with its primary, its refresh times and its expiry", () => {
  const secondary = {
    primary: "hidden",
    busy: "nothing",
    confirmedAt: "2026-11-22T13:29:18.000Z",
    nextAt: "2026-11-22T13:40:30.000Z",
    expiresAt: "2026-12-06T13:30:00.000Z",
    error: "timeout",
  } as const;
  const text = formatZoneDetails(
    { ...zone, source: "secondary", secondary, loadedAt: null },
    NOW,
    false,
  );
  for (const line of [
    "source     secondary",
    "loaded     -",
    "primary    hidden, waiting",
    "confirmed  2026-11-22T13:29:18.000Z, 42 s ago",
    "next       2026-11-22T13:40:30.000Z, in 10 min",
    "expires    2026-12-06T13:30:00.000Z, in 14 d",
    "error      timeout",
  ]) {
    assert.ok(text.includes(`${line}\n`), `${line} in\n${text}`);
  }
});

test("only some of many steered names are shown, and the rest are counted", () => {
  const many = Array.from({ length: 11 }, (_, i) => ({
    owner: `n${i}.`,
    types: ["A"],
    policy: "p",
  }));
  assert.match(
    formatSteeredNames({ steered: many }),
    /^n0\. A \(p\), .*, n7\. A \(p\), and 3 more$/,
  );
});

const lines = (...list: readonly string[]) => [...list, ""].join("\n");

test("zones are listed in a table, with the faults of each below it", () => {
  const stale = {
    ...zone,
    zone: "b.",
    state: "stale" as const,
    loadedAt: null,
    faults: ["b:1:1 x"],
  };
  assert.equal(
    formatZoneTable([zone, stale], false),
    lines(
      "ZONE          STATE       SERIAL  OWNERS  SOURCE  LOADED                    FILE",
      "example.org.  loaded  2026112203      12  file    2026-11-22T10:00:00.000Z  /etc/azimuth/zones/example.org",
      "b.            stale   2026112203      12  file    -                         /etc/azimuth/zones/example.org",
      "",
      "faults of b.",
      "  b:1:1 x",
    ),
  );
  assert.equal(formatZoneTable([], false), "There are no zones.\n");
});

test("a zone with many findings does not hide those of others", () => {
  const faults = Array.from({ length: 1000 }, (_, i) => `a:${i + 1}:1 x`);
  const many = { ...zone, zone: "a.", faults };
  const text = formatZoneTable([many, { ...zone, zone: "b.", faults: ["b:1:1 x"] }], false);
  assert.match(text, /\n {2}a:5:1 x\n {2}995 more: azimuth zone status a\.\n\nfaults of b\./);
  const few = { ...many, faults: faults.slice(0, 6) };
  assert.match(
    formatZoneTable([few], false),
    /a:6:1 x\n$/,
    "one more takes no more room than its number",
  );
});

test("member zones are shown with their catalog, and a catalog with its problems", () => {
  const catalog = {
    members: 3,
    withoutPrimaries: 1,
    broken: "the TXT record `version` is missing",
    clashes: [{ zone: "own.", owner: "the configuration" }],
  };
  const member = { catalog: "c.", groups: ["g", "h"], group: "g" };
  const brief = { ...zone, serial: 1, loadedAt: null, file: "/f" };
  assert.equal(
    formatZoneTable(
      [
        { ...brief, zone: "c.", catalog },
        { ...brief, zone: "m.", member },
      ],
      false,
    ),
    lines(
      "ZONE  STATE   SERIAL  OWNERS  SOURCE  LOADED  CATALOG  GROUP  FILE",
      "c.    loaded       1      12  file    -       -        -      /f",
      "m.    loaded       1      12  file    -       c.       g      /f",
      "",
      "catalog c.",
      "  the catalog cannot be used, and its members stay as they were: the TXT record `version` is missing",
      "  the member own. is ignored, because it already belongs to the configuration",
      "  members that are not served, because they have no primaries: 1",
    ),
  );
});
