// SPDX-License-Identifier: Apache-2.0
/** The steps of an ordinary week that run on machines outside the cluster: the job of CI, and servers that want to join. */
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { command, commandByApi, type Server } from "./server.ts";
import type { Week } from "./week.ts";
import { deciders } from "./world.ts";

/** CI exports by API, from any server, and applies the checkout through a voter. No answer may change. */
export async function applyFromGit(week: Week): Promise<void> {
  const { world, dice } = week;
  const folder = join(world.folder, `git${dice.seed()}`);
  const file = join(folder, "azimuth.yaml");
  const revision = Number.parseInt((await week.run("revision")).text, 10);
  const run = (servers: readonly Server[], words: string) =>
    week.expect({}, () => commandByApi(world, dice.pick(servers), words.split(" ")));

  if ((await run(world.servers, `export ${folder}`)) === null) return;
  if (/^node:/m.test(readFileSync(file, "utf8"))) week.object("a checkout has no node", file);

  await previewGreedyRequest(week, file);
  await run(deciders(world), `apply ${file} --markdown`);
  const applied = await run(deciders(world), `apply ${file} --yes`);
  // The other steps edit files of their own, which lack what the API has changed.
  if (applied !== null) await week.change({}, `rollback ${revision} --yes`);
}

/** A pull request includes CI's token in a zone file. Its preview has to fail, and must not print the token. */
async function previewGreedyRequest(week: Week, config: string): Promise<void> {
  const { world } = week;
  const tokenFile = join(world.folder, "token");
  const zone = globSync("**", { cwd: dirname(config), withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name !== "azimuth.yaml")
    .map((entry) => join(entry.parentPath, entry.name))
    .find((path) => /\bSOA\b/.test(readFileSync(path, "utf8")))!;
  const before = readFileSync(zone, "utf8");

  writeFileSync(zone, `${before}\n$INCLUDE ${tokenFile} invalid.\n`);
  const { code, text } = await commandByApi(world, deciders(world)[0], [
    "apply",
    config,
    "--markdown",
  ]);
  writeFileSync(zone, before);

  const token = readFileSync(tokenFile, "utf8").trim();
  if (code !== 1 || text.includes(token)) week.object("a preview reads only its checkout", text);
}

/** A token for one zone gets the same refusal for a zone that exists and for one that does not, and the audit log has both. */
export async function refuseCustomer(week: Week): Promise<void> {
  const { world, dice } = week;
  const name = `customer${dice.seed()}`;
  const voter = dice.pick(deciders(world));
  const run = (words: string) => command(world, voter, words.split(" "));
  const added = await week.expect({}, () =>
    run(`token add ${name} --role operate --zones shops.example`),
  );
  if (added === null) return;

  const tokenFile = join(world.folder, name);
  writeFileSync(tokenFile, /azimuth_\S+/.exec(added.text)![0]);
  const refusals = new Set<string>();
  for (const zone of ["cdn.example", "absent.example"]) {
    const words = `record set ${zone} mail A 192.0.2.66 --token-file ${tokenFile}`;
    const { code, text } = await commandByApi(world, voter, words.split(" "));
    refusals.add(`${code} ${text.replaceAll(zone, "ZONE")}`);
  }
  if (refusals.size > 1)
    week.object("a customer learns nothing of other zones", [...refusals].join("\n"));

  const entries = JSON.parse((await run("audit --json")).text);
  const refused = entries.filter(({ who, status }) => who.includes(name) && status === 403);
  if (refused.length !== 2) week.object("the audit log has each refusal", JSON.stringify(refused));
  await week.expect({}, () => run(`token revoke ${name}`));
}

/** Two servers show one single-use token to two voters at the same time. */
export async function raceForInvitation(week: Week): Promise<void> {
  const { world, dice } = week;
  if (!world.shape.hasTokens) return;

  const invited = await week.expect({}, () => week.run("invite follower --quiet"));
  if (invited === null) return;

  const joins = dice.some(deciders(world), 2).map(async (voter, index) => {
    const name = `guest${index}-${dice.seed()}`;
    const folder = join(world.folder, name);
    mkdirSync(folder);

    // The guest never starts, so it can borrow the voter's machine.
    const guest = { ...voter, config: join(folder, "azimuth.yaml") };
    const options = `--name ${name} --listen 127.0.0.1:5353 --api 127.0.0.1:8444 --start no`;
    const words = ["join", voter.host.v4, invited.text, ...options.split(" ")];
    return { name, ...(await command(world, guest, words)) };
  });
  const outcomes = await Promise.all(joins);

  const admitted = outcomes.filter(({ code }) => code === 0);
  if (admitted.length !== 1)
    week.object("exactly one server gets in", outcomes.map(({ text }) => text).join("\n"));
  for (const { name } of admitted) await week.expect({}, () => week.run(`fleet remove ${name}`));
}
