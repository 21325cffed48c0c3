// SPDX-License-Identifier: Apache-2.0
/** A configuration of gdnsd as a whole: its sections, what no zone uses, and forced states. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { importGdnsd } from "../../../../../src/features/import/gdnsd/convert.ts";
import { loadConfigText } from "../../../../../src/state/config/load.ts";
import { createFolder } from "../../../../support/control.ts";
import {
  convertGdnsd,
  GDNSD_CENTERS,
  GDNSD_INCLUDED,
  GDNSD_NETS,
  GDNSD_SETS,
  GDNSD_ZONE,
  gdnsdTypes,
} from "../../../../support/migration/gdnsd.ts";
import { findDaemon } from "../../../../support/peers/peers.ts";
import { cityFile } from "../../../../support/steering/mmdb-files.ts";

const FILES = {
  "zones/example.org": GDNSD_ZONE,
  "zones/inc/sets": GDNSD_INCLUDED,
  "geoip/nets": GDNSD_NETS,
  "geoip/city.mmdb": cityFile(),
};
const CONFIG = `service_types => { ${gdnsdTypes(8080)} }\nplugins => { ${GDNSD_SETS} ${GDNSD_CENTERS} }\n`;

test("the sample becomes a configuration without errors", (t) => {
  const { made, notes } = convertGdnsd(t, CONFIG, "", FILES);
  assert.equal(Object.keys(made.policies).length, 27);
  // The database of this test has none of these places, and a network without coordinates.
  assert.ok(
    notes.every((note) => /map: .* is left out|some clients in EU get another/.test(note)),
    notes.join("\n"),
  );
  const { faults } = loadConfigText("/x.yaml", new TextEncoder().encode(JSON.stringify(made)), {
    defaultCountryFile: "/x",
  });
  assert.deepEqual(faults, []);
});

test("gdnsd accepts the sample", {
  skip: findDaemon("gdnsd") === null && "no gdnsd here",
}, (t) => {
  const { folder, write } = createFolder(t);
  for (const [name, text] of Object.entries(FILES)) write(name, text);
  writeFileSync(join(folder, "config"), CONFIG);
  const { status, stderr } = spawnSync(findDaemon("gdnsd")!, ["-c", folder, "checkconf"], {
    encoding: "utf8",
  });
  assert.equal(status, 0, stderr);
});

test("a definition that no zone uses is left out and reported", (t) => {
  const config = `plugins => { extmon => { helper_path => /x }
multifo => { up_thresh => 1
  used => 192.0.2.1
  spare => 192.0.2.2 }
geoip => { maps => {
  m => { datacenters => a } }, resources => {
  r => { map => m, dcmap => { a => 192.0.2.3 } } } } }`;
  const { made, notes } = convertGdnsd(t, config, "r 60 DYNA multifo!used\n");
  assert.deepEqual(Object.keys(made.policies), ["used"]);
  assert.deepEqual(notes, [
    "config:1: the settings of extmon are not mapped",
    "config:4: resource multifo!spare is left out: no zone uses it",
    "config:7: resource geoip!r is left out: no zone uses it",
    "config:6: map m is left out: no zone uses it",
  ]);
});

test("states that an operator has forced are reported", (t) => {
  const { notes } = convertGdnsd(t, "", "", {
    "state/admin_state": "192.0.2.1/* => DOWN # broken\n*/fra => UP/30\n",
  });
  assert.deepEqual(notes, [
    "state/admin_state:1: 192.0.2.1/* => DOWN is not mapped: use `azimuth force down` when the server runs",
    "state/admin_state:2: */fra => UP/30 is not mapped: use `azimuth force up` when the server runs",
  ]);
  const broken = convertGdnsd(t, "", "", { "state/admin_state": "x => {" });
  assert.ok(broken.made !== null);
  assert.deepEqual(broken.notes, ["state/admin_state:1: { is not closed"]);
});

test("input that gdnsd also rejects is refused with its line", (t) => {
  assert.deepEqual(convertGdnsd(t, "a => {}\nb => {}").notes, [
    "config:1: there is no section a in gdnsd",
  ]);
  assert.deepEqual(convertGdnsd(t, "plugins => {\nping => {} }").notes, [
    "config:2: there is no plugin ping in gdnsd",
  ]);
  assert.deepEqual(convertGdnsd(t, "plugins => {", "").notes, ["config:1: { is not closed"]);
  assert.deepEqual(importGdnsd("/x/config", () => ({ error: "no such file" })).notes, [
    { file: "/x/config", line: 0, text: "/x/config: no such file" },
  ]);
});
