// SPDX-License-Identifier: Apache-2.0
/** Checks that a checkout is one version throughout. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { run } from "./run.ts";

/** What keeps the files in `root` from being released as `version`. */
export function checkVersion(root: string, version: string): string[] {
  const read = (path: string): string => readFileSync(join(root, path), "utf8");
  const chart = parse(read("deploy/helm/Chart.yaml"));
  const [, section = ""] = read("CHANGELOG.md").split(/^## /m);
  const [heading = "", ...lines] = section.split("\n");
  const versionWithoutDate = heading.replace(/ \(.*\)$/, "");

  const versions = {
    "the version in package-lock.json": JSON.parse(read("package-lock.json")).version,
    "version in deploy/helm/Chart.yaml": chart.version,
    "appVersion in deploy/helm/Chart.yaml": chart.appVersion,
    "the first section of CHANGELOG.md": versionWithoutDate,
  };
  const problems = Object.entries(versions)
    .filter(([, found]) => found !== version)
    .map(([place, found]) => `${place} is "${found}", but package.json has ${version}`);

  if (!lines.some((line) => /^[^#\s]/.test(line)))
    problems.push("the first section of CHANGELOG.md is empty");
  return problems;
}

/** The same for its commit. */
export function checkCommit(root: string, version: string): string[] {
  const git = (...args: string[]): string[] => run("git", args, root).split("\n").filter(Boolean);

  const problems = git("tag", "--points-at", "HEAD", "--list", "v*")
    .filter((tag) => tag !== `v${version}`)
    .map((tag) => `the commit has the tag ${tag}, but package.json has ${version}`);

  if (git("tag", "--no-contains", "HEAD", "--list", `v${version}`).length > 0)
    problems.push(`another commit has the tag v${version}: raise the version`);
  if (git("status", "--porcelain").length > 0) problems.push("some changes are not committed");
  return problems;
}
