// SPDX-License-Identifier: Apache-2.0
/** Whatever a package of Azimuth carries of others is credited, with the licence that it really has. */
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { buildSync } from "esbuild";
import { LAUNCHER } from "../support/program.ts";
import { read } from "./tree.ts";

const ROOT = join(import.meta.dirname, "../..");
const NOTICES = "THIRD-PARTY-NOTICES.txt";
const DATABASE = "@ip-location-db/geo-whois-asn-country-mmdb";

/** The licences that a package may have, each with words of its text. */
const ALLOWED: Readonly<Record<string, RegExp>> = {
  MIT: /Permission is hereby granted, free of charge/,
  ISC: /Permission to use, copy, modify, and\/or distribute/,
  "0BSD": /Permission to use, copy, modify, and\/or distribute/,
  "BSD-2-Clause": /Redistribution and use/,
  "BSD-3-Clause": /Redistribution and use/,
  "BlueOak-1.0.0": /Blue Oak Model License/,
  "Apache-2.0": /Apache License,? Version 2\.0/,
  "PSF-2.0": /PYTHON SOFTWARE FOUNDATION LICENSE VERSION 2/,
  "Unicode-3.0": /UNICODE LICENSE V3/,
  "CC-BY-4.0": /Creative Commons Attribution 4\.0/,
};

/** By name and version of each package. */
const credits = new Map(
  read(NOTICES)
    .split(/^={100}\n/m)
    .slice(1)
    .flatMap((part) => {
      const [, titles, licence, text] = /^(.*?)\nLicence: (.*?)\n\n(.*)/s.exec(part)!;
      const credit = { licence: licence!, text: text!.replace(/\s+/g, " ") };
      const packages = titles!.split("\n").filter((title) => /^\S+ \d\S*$/.test(title));
      return packages.map((title) => [title, credit] as const);
    }),
);

function titleOf(folder: string): string {
  const { name, version } = JSON.parse(read(`${folder}/package.json`));
  return `${name} ${version}`;
}

/** `paths`: any files or folders; those in packages count. */
function assertCredited(paths: readonly string[], expected: string): void {
  const folders = paths.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
  assert.ok(folders.includes(`node_modules/${expected}`), `${expected} was not found`);
  const missing = [...new Set(folders)].map(titleOf).filter((title) => !credits.has(title));
  assert.deepEqual(missing, [], "run npm run gen, or add a row to scripts/gen/notices.ts");
}

test("the packages in the compiled program are credited", () => {
  const list = readFileSync(join(dirname(LAUNCHER), "../dist/bundled-packages.txt"), "utf8");
  assertCredited(list.split("\n"), "fastify");
});

test("the installed packages of an image are credited", () => {
  const { packages } = JSON.parse(read("package-lock.json")) as {
    packages: Readonly<Record<string, { dev?: boolean }>>;
  };
  const kept = Object.keys(packages).filter(
    (folder) => !packages[folder]!.dev && existsSync(join(ROOT, folder)),
  );
  assertCredited(kept, DATABASE);
});

test("the packages in the console and its map are credited", () => {
  const { metafile } = buildSync({
    absWorkingDir: ROOT,
    entryPoints: globSync("src/app/console/**/{main.tsx,beacon.ts,page.css}", { cwd: ROOT }),
    bundle: true,
    format: "esm",
    write: false,
    outdir: "unused",
    metafile: true,
  });
  assertCredited(Object.keys(metafile.inputs), "uplot");
  const generators = globSync("scripts/gen/*.ts", { cwd: ROOT }).map(read).join("\n");
  const data = generators.matchAll(/import\.meta\.url\)\.resolve\("([^"]+)"/g);
  assertCredited(
    [...data].map(([, file]) => `node_modules/${file}`),
    "world-atlas",
  );
});

test("the headers in the addon are credited", () => {
  assertCredited(read("CMakeLists.txt").match(/node_modules\/[\w@/-]+/g) ?? [], "node-addon-api");
});

test("each package has an allowed licence that matches its licence file", () => {
  const wrong = [...credits].filter(([, { licence, text }]) => {
    const words = ALLOWED[licence];
    return words === undefined || !(words.test(text) || text.includes("has no licence file"));
  });
  assert.deepEqual(
    wrong.map(([title, { licence }]) => `${title}: ${licence}`),
    [],
  );
});

test("the country database is credited to the NRO under CC BY 4.0, and nowhere called CC0", () => {
  const { licence, text } = credits.get(titleOf(`node_modules/${DATABASE}`))!;
  assert.equal(licence, "CC-BY-4.0");
  assert.match(text, /attribution to nro\.net/);
  assert.match(read("README.md"), /nro\.net.*CC BY 4\.0/s);
  const pages = globSync(["README.md", "{docs,examples}/**/*.{md,json}", "src/**/*.ts"], {
    cwd: ROOT,
  });
  assert.deepEqual(
    pages.filter((page) => /\bCC0\b/.test(read(page))),
    [],
  );
});

test("the image carries the licence and the notices", () => {
  const copied = read("Dockerfile").split(" AS runtime")[1]!;
  for (const name of ["LICENSE", NOTICES])
    assert.match(copied, new RegExp(`^COPY .*/${name} `, "m"));
});
