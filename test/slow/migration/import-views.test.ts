// SPDX-License-Identifier: Apache-2.0
/** The recipe of docs/migrate.md for BIND's views, with its own rules, between two network namespaces. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { createSite, runAzimuth, until, zoneText } from "../../support/daemon.ts";
import { createNet, netnsReason } from "../../support/netns.ts";
import { runVerb } from "../../support/verbs.ts";

const skip =
  netnsReason() || (spawnSync("nft", ["--version"]).status !== 0 && "nft is not installed");

test("each client gets its view, and no other", { skip }, async (t) => {
  const site = createSite(t, {});
  const { server, client, inside, ip } = createNet(t);
  ip(client, "address", "add", "10.1.1.1/32", "dev", client.interfaceName);
  ip(server, "route", "add", "10.0.0.0/8", "dev", server.interfaceName);
  const view = (name: string, clients: string) =>
    `view ${name} { match-clients { ${clients}; }; zone example.org { type primary; file "${name}"; notify no; }; };`;
  site.write("named.conf", view("internal", "10/8") + view("external", "any"));
  const page = readFileSync(new URL("../../../docs/migrate.md", import.meta.url), "utf8");
  execFileSync(...inside(server, "nft", "-f", "-"), { input: /```nft\n(.*?)```/s.exec(page)![1] });
  for (const name of ["internal", "external"]) {
    site.write(name, zoneText(1, `@ TXT ${name}`));
    const { code, out, err } = await runVerb(
      site,
      "import",
      "bind",
      "named.conf",
      "--view",
      name,
      "--accept-differences",
    );
    assert.equal(code, 0, err);
    site.write(`${name}.yaml`, out.replace("127.0.0.1:5401", '"*:5401"'));
    runAzimuth(site, ["serve", `${name}.yaml`], site.folder, "ignore", inside(server).flat());
  }
  const dig = (from: string, ...more: string[]): string => {
    const words = [
      "-b",
      from,
      `@${server.v4}`,
      "example.org",
      "TXT",
      "+short",
      "+time=1",
      "+tries=1",
    ];
    return spawnSync(...inside(client, "dig", ...words, ...more), {
      encoding: "utf8",
    }).stdout.trim();
  };
  for (const transport of ["+notcp", "+tcp"]) {
    await until("the inner view answers", () => dig("10.1.1.1", transport) === '"internal"');
    await until("the outer view answers", () => dig(client.v4, transport) === '"external"');
    assert.match(dig(client.v4, transport, "-p", "5401"), /timed out/);
  }
});
