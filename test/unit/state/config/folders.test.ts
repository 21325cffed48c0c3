// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import test from "node:test";
import { expandFolders } from "../../../../src/state/config/folders.ts";
import { placeNowhere } from "../../../../src/steering/resource/place.ts";

/** Makes empty files, and expands `rows` among them. */
function expand(files: readonly string[], rows: unknown) {
  const base = mkdtempSync(join(tmpdir(), "azimuth-folders-"));
  try {
    for (const file of files) {
      mkdirSync(dirname(join(base, file)), { recursive: true });
      writeFileSync(join(base, file), "");
    }
    const found = expandFolders(rows, (path) => resolve(base, path), placeNowhere("test"));
    return {
      zones: found.zones().map((z) => `${z.apex} ${z.file.slice(base.length + 1)}`),
      folders: found.folders.map((folder) => folder.slice(base.length + 1)),
      keys: found.faults.map((f) => f.key),
    };
  } finally {
    rmSync(base, { recursive: true });
  }
}

test("the base name of a file is the apex, and leftover files and folders are ignored", () => {
  const files = ["b.example", "a.example.zone", ".hidden", "c.example~", "d.bak", "#e#", ".f.swp"];
  const found = expand(
    [...files, "sub.folder/x.example"].map((file) => `zones.d/${file}`),
    [{ folder: "zones.d" }],
  );
  assert.deepEqual(found, {
    zones: ["a.example zones.d/a.example.zone", "b.example zones.d/b.example"],
    folders: ["zones.d"],
    keys: [],
  });
});

test("a glob finds files in many folders, which are all watched", () => {
  const found = expand(
    ["customers/x/a.zone", "customers/y/b.zone", "customers/y/c.txt", "customers/d.zone"],
    [{ glob: "customers/*/*.zone" }],
  );
  assert.deepEqual(found, {
    zones: ["a customers/x/a.zone", "b customers/y/b.zone"],
    folders: ["customers", "customers/x", "customers/y"],
    keys: [],
  });
});

test("an empty folder is a warning, and a missing one is an error", () => {
  const found = expand(["empty/.keep", "file"], [{ folder: "empty" }, { glob: "*.zone" }]);
  assert.deepEqual(found.keys, ["CONFIG_ZONE_FOLDER_EMPTY", "CONFIG_ZONE_FOLDER_EMPTY"]);
  assert.deepEqual(expand([], [{ folder: "missing" }]).keys, ["FILE_UNREADABLE"]);
  assert.deepEqual(expand(["file"], [{ folder: "file" }]).keys, ["FILE_UNREADABLE"]);
});

test("CONFIG_ZONE_FILE_NAME: a file named like a copy is flagged as an unlikely zone", () => {
  const odd = ["a.example (copy).zone", "a.example - Copy", "a.example.zone.txt", "a,b"];
  const sound = [
    "a.example.zone",
    "0-25.2.0.192.in-addr.arpa",
    "0\\04725.x",
    "büro.example",
    "_x.y",
  ];
  const found = expand([...odd, ...sound], [{ folder: "." }]);
  assert.deepEqual(found.keys, Array(odd.length).fill("CONFIG_ZONE_FILE_NAME"));
  assert.equal(found.zones.length, odd.length + sound.length, "all are served");
});

test("a plain string is taken as a folder", () => {
  for (const rows of [["zones.d"], "zones.d"]) {
    const found = expand(["zones.d/a.example"], rows);
    assert.deepEqual(found.zones, ["a.example zones.d/a.example"]);
    assert.deepEqual(found.keys, []);
  }
});

test("a row needs exactly one of folder and glob", () => {
  assert.deepEqual(expand([], [{ folder: "a", glob: "b" }]).keys, ["CONFIG_KEYS_EXCLUSIVE"]);
  assert.deepEqual(expand([], [{}]).keys, ["CONFIG_KEY_MISSING"]);
  assert.deepEqual(expand([], [{ fodler: "a" }]).keys, ["CONFIG_KEY_UNKNOWN"]);
  assert.deepEqual(expand([], [1]).keys, ["CONFIG_TYPE"]);
  assert.deepEqual(expand([], {}).keys, ["CONFIG_TYPE"]);
  assert.deepEqual(expand([], undefined).keys, []);
});

test("a folder is read again only if it has changed, or had done so a moment before", (t) => {
  const base = mkdtempSync(join(tmpdir(), "azimuth-folders-"));
  t.after(() => rmSync(base, { recursive: true }));
  const list = () => expandFolders([base], (path) => path, placeNowhere("test")).files;
  writeFileSync(join(base, "a.example"), "");
  const first = list();
  assert.notEqual(list(), first);
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() + 10_000 });
  const settled = list();
  assert.equal(list(), settled);
  // The clock of the file system has steps.
  for (const { ctimeMs } = statSync(base); statSync(base).ctimeMs === ctimeMs; ) {
    rmSync(join(base, "b.example"), { force: true });
    writeFileSync(join(base, "b.example"), "");
  }
  assert.equal(list().length, 2);
});
