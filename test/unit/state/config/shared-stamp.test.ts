// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createConfigReader } from "../../../../src/reconciler/reload/config-reader.ts";
import type { LoadOptions } from "../../../../src/state/config/load-sections.ts";
import { octetsDigest } from "../../../../src/state/config/text-digest.ts";
import {
  formatRevisionStamp,
  JOINED_FILE,
  treeText,
} from "../../../../src/state/revision/revision.ts";
import { createFolder } from "../../../support/control.ts";

const NODE = `node:
  name: ns1
  state: .
  cluster: { servers: { ns1: "127.0.0.1:5301" }, certificate: c, key: k, ca: c }
`;
const textOf = (apex: string): string =>
  `maps: { world: { country: default, default: EU } }\nzones: { ${apex}: { file: zone } }\n`;

function openServer(t: TestContext, own = NODE, onRead = (): void => {}) {
  const { folder, write } = createFolder(t);
  for (const one of ["config/zones", "files"])
    mkdirSync(join(folder, "cluster", one), { recursive: true });
  write("azimuth.yaml", own);
  const options: LoadOptions = {
    served: true,
    // It is asked for after the shared text was read.
    get defaultCountryFile() {
      onRead();
      return "/country.mmdb";
    },
  };
  const reader = createConfigReader(join(folder, "azimuth.yaml"), options, null);
  return {
    folder,
    write,
    reader,
    read() {
      const { revision, state } = reader().value!;
      return [revision, ...state.zones.map(({ apex }) => apex)].join(" ");
    },
    show(number: number, files: Readonly<Record<string, string>>): void {
      const tree = new Map<string, string>();
      for (const [path, text] of Object.entries(files)) {
        tree.set(path, octetsDigest(Buffer.from(text)));
        write(`cluster/files/${tree.get(path)}`, text);
        write(`cluster/config/${path}`, text);
      }
      write("cluster/loaded", formatRevisionStamp(number, treeText(tree)));
    },
  };
}

test("a revision that is written while the previous one is read is read next", (t) => {
  const server = openServer(t, NODE, () => server.show(2, { "azimuth.yaml": textOf("two.test") }));
  server.show(1, { "azimuth.yaml": textOf("one.test") });
  assert.deepEqual([server.read(), server.read()], ["1 one.test.", "2 two.test."]);
});

test("text and zone files are those of the revision that is complete", (t) => {
  const server = openServer(t);
  server.write("cluster/config/zones/removed.test", "");
  server.show(1, { "azimuth.yaml": "zoneFolders: [zones]\n", "zones/one.test": "" });
  server.write("cluster/config/azimuth.yaml", textOf("two.test"));
  assert.equal(server.read(), "1 one.test.");
});

test("an unreadable stamp is an error, not a missing revision", (t) => {
  const { folder, reader } = openServer(t);
  mkdirSync(join(folder, "cluster/loaded"));
  assert.deepEqual(
    reader().faults.map(({ key }) => key),
    ["FILE_UNREADABLE"],
  );
});

test("the own zones of a server count only until it has served a revision", (t) => {
  const own = `${NODE}zones: { own.test: { file: zone } }\n`;
  assert.equal(openServer(t, own).reader().value?.awaitsRevision, undefined);
  const { folder, write, reader } = openServer(t, own);
  write(JOINED_FILE, "");
  rmSync(join(folder, "cluster"), { recursive: true });
  assert.equal(reader().value?.awaitsRevision, true);
});
