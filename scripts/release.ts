// SPDX-License-Identifier: Apache-2.0
/**
 * Makes all files of a release in release/<version>. It publishes nothing (docs/internals/packaging.md).
 *
 *   npm run release
 *   npm run release -- --skip-tests    without the long tests, and also from changes that are not committed
 */
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "./native/cmake.ts";
import { makeBillOfMaterials } from "./release/bill.ts";
import { buildAddon, fetchNode, listMissingTools, PLATFORMS } from "./release/platforms.ts";
import { run } from "./release/run.ts";
import { tryPackage } from "./release/trial.ts";
import { checkCommit, checkVersion } from "./release/version.ts";

const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
  version: string;
};
const work = mkdtempSync(join(tmpdir(), "azimuth-release-"));

try {
  const { values } = parseArgs({ options: { "skip-tests": { type: "boolean", default: false } } });
  await release(values["skip-tests"]);
} catch (error) {
  console.error(`release: ${(error as Error).message}`);
  process.exitCode = 1;
} finally {
  rmSync(work, { recursive: true });
}

async function release(skipsTests: boolean): Promise<void> {
  const problems = [
    ...checkVersion(ROOT, version),
    ...(skipsTests ? [] : checkCommit(ROOT, version)),
    ...listMissingTools().map((tool) => `${tool} is missing: run scripts/install-release-tools.sh`),
  ];
  if (problems.length > 0) throw new Error(problems.join("\nrelease: "));
  run(process.execPath, ["scripts/gen.ts", "--check"]);

  if (!skipsTests) {
    // As in CI, a test that lacks its counterpart fails.
    const env = { ...process.env, AZIMUTH_TEST_SKIPS: "listed" };
    execFileSync("npm", ["run", "test:long"], { cwd: ROOT, env, stdio: "inherit" });
  }

  const files = join(work, "files");
  await buildPackages(files);
  writeFileSync(
    join(files, `azimuth-${version}.cdx.json`),
    `${JSON.stringify(makeBillOfMaterials(), null, 2)}\n`,
  );
  const checksums = run("sha256sum", readdirSync(files).sort(), files);
  writeFileSync(join(files, "SHA256SUMS"), checksums);

  // Only now, so that a failure leaves nothing that looks like a release.
  const folder = join(ROOT, "release", version);
  rmSync(folder, { recursive: true, force: true });
  cpSync(files, folder, { recursive: true });
  console.log(
    `${checksums}release: wrote ${folder}${skipsTests ? ", without the long tests" : ""}`,
  );
}

async function buildPackages(folder: string): Promise<void> {
  const addons = join(work, "addons");

  for (const platform of PLATFORMS) {
    console.log(`release: building the addon and the Debian package for ${platform.arch}`);
    const binaries = ["--addon", buildAddon(platform, addons), "--node", fetchNode(platform, work)];
    const file = run(process.execPath, ["scripts/package-debian.ts", folder, ...binaries]).trim();

    await tryPackage(file, platform, join(work, `trial-${platform.arch}`));
    console.log("release: it steers a name with its addon and the oldest supported C library");
  }

  console.log("release: building the npm packages");
  run(process.execPath, ["scripts/package-native.ts", "pack", folder, "--artifacts", addons]);
}
