// SPDX-License-Identifier: Apache-2.0
/**
 * An ordinary week: a cluster without troubles, judged by what each step was meant to do. The model is only a list
 * of answers. With the product's rules it would excuse their results.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { stringify } from "yaml";
import { createDice, type Dice } from "./dice.ts";
import { ask, show, transfer } from "./dns.ts";
import { Broken, eventually, forAll } from "./patience.ts";
import type { Step } from "./plan.ts";
import { command, type Server, start } from "./server.ts";
import { deciders, type World } from "./world.ts";

/** By "name TYPE". */
export type Answers = Record<string, string>;

const FIRST_FILES = { ttl: 300, www: "198.51.100.1", mail: "192.0.2.101", news: "192.0.2.102" };
const FIRST: Answers = {
  "www.cdn.example A": FIRST_FILES.www,
  "www.cdn.example AAAA": "2001:db8:e::1",
  "mail.cdn.example A": FIRST_FILES.mail,
  "news.cdn.example A": FIRST_FILES.news,
  "old.cdn.example A": "192.0.2.103",
  "app.cdn.example A": "NXDOMAIN",
  "www.shops.example A": "192.0.2.104",
  "www.shops.example AAAA": "2001:db8::104",
  "shops.example AXFR": "sent",
  "www.customer.example A": "REFUSED",
};

export interface Week {
  readonly world: World;
  dice: Dice;
  /** What the operator's checkout says. */
  files: typeof FIRST_FILES;
  readonly answers: Answers;
  /** On any member. */
  run(words: string): ReturnType<typeof command>;
  apply(flags?: string): ReturnType<typeof command>;
  /**
   * Does something that is to change these answers and no others. A refusal must change none, and is a failure
   * without `mayRefuse`. Gives the answers that it has replaced, and the output; null after a refusal.
   */
  expect(
    meant: Answers,
    act: () => ReturnType<typeof command>,
    mayRefuse?: boolean,
  ): Promise<{ before: Answers; text: string } | null>;
  /** The week goes on, so that one world can show several faults. */
  object(claim: string, seen: string): void;
}

function writeCheckout({ world, files }: Week, serial: number): string {
  const folder = join(world.folder, "checkout");
  const zone = (...lines: string[]) =>
    `$TTL ${files.ttl}\n@ SOA ns.invalid. admin.invalid. ${serial} 3600 600 86400 60\n@ NS ns.invalid.\n${lines.join("\n")}\n`;
  const pool = (addresses: object) => ({ endpoints: { f1: { pop: "fra", ...addresses } } });
  const texts = {
    "cdn.zone": zone(`mail A ${files.mail}`, `news A ${files.news}`, "old A 192.0.2.103"),
    "shops.zone": zone("www A 192.0.2.104", "www AAAA 2001:db8::104"),
    "azimuth.yaml": stringify({
      pops: { fra: { latitude: 50, longitude: 8 } },
      maps: { world: { default: "EU" } },
      pools: {
        web: pool({ v4: files.www, v6: "2001:db8:e::1" }),
        four: pool({ v4: "198.51.100.250" }),
        both: pool({ v4: "198.51.100.250", v6: "2001:db8::104" }),
      },
      policies: { web: { pool: "web" }, four: { pool: "four" }, both: { pool: "both" } },
      zones: {
        "cdn.example": { file: "cdn.zone", steer: { www: "web" } },
        "shops.example": { file: "shops.zone", allowTransfer: ["192.0.2.0/24"] },
      },
    }),
  };
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(texts)) writeFileSync(join(folder, name), text);
  return join(folder, "azimuth.yaml");
}

async function answerOf({ host }: Server, question: string): Promise<string> {
  const [name, type] = question.split(" ");
  if (type === "AXFR") return (await transfer(host.v4, name)) ? "sent" : "refused";
  return show(await ask(host.v4, name, type));
}

const differences = (servers: Server[], allowed: Answers[], questions = Object.keys(FIRST)) =>
  forAll(servers, (server) =>
    forAll(questions, async (question) => {
      const seen = await answerOf(server, question);
      const isRight = seen === "TIMEOUT" || allowed.some((one) => one[question] === seen);
      return isRight ? null : `${server.name}: ${question} is ${seen}, not ${allowed[0][question]}`;
    }),
  );

/** Clients ask the followers all the time. Gives the first answer that is neither the old nor the new one. */
async function watchClients({ world, answers }: Week, wanted: Answers, until: Promise<unknown>) {
  const followers = world.servers.filter(({ kind }) => kind !== "member");
  const questions = Object.keys(FIRST).filter((one) => !one.endsWith("AXFR"));
  let objection = null;
  while (await Promise.race([until.then(() => false), pause(100, true)]))
    objection ??= await differences(followers, [wanted, answers], questions);
  return objection;
}

async function expect(week: Week, ...[meant, act, mayRefuse]: Parameters<Week["expect"]>) {
  const { world, answers } = week;
  const before = Object.fromEntries(Object.keys(meant).map((one) => [one, answers[one]]));
  const acting = act();
  const meanwhile = await watchClients(week, { ...answers, ...meant }, acting);
  const { code, text } = await acting;
  if (code === 0) Object.assign(answers, meant);
  else if (!mayRefuse) week.object("it succeeds", text);
  // A follower that was slow is not awaited by the command.
  const afterwards = await eventually(
    "D1",
    "",
    () => differences(world.servers, [answers]),
    3000,
  ).catch(({ message }) => message);
  if (afterwards ?? meanwhile) week.object("only what was meant changes", afterwards ?? meanwhile);
  for (const one of afterwards ? Object.keys(answers) : [])
    answers[one] = await answerOf(world.servers[0], one);
  return code === 0 ? { before, text } : null;
}

export async function playWeek(
  world: World,
  work: Readonly<Record<string, (week: Week) => Promise<unknown>>>,
  steps: readonly Step[],
  report: (broken: Broken) => void,
): Promise<void> {
  let [serial, name] = [0, ""];
  const week: Week = {
    world,
    dice: createDice(0),
    files: { ...FIRST_FILES },
    answers: { ...FIRST },
    run: (words) => command(world, week.dice.pick(deciders(world)), words.trim().split(" ")),
    apply: (flags = "") => week.run(`apply ${writeCheckout(week, (serial += 1))} --yes ${flags}`),
    expect: (...given) => expect(week, ...given),
    object: (claim, seen) => report(new Broken("D10", `${name}: ${claim}`, seen)),
  };
  await Promise.all(world.servers.map((server) => start(world, server)));
  await eventually("D1", "a new cluster takes its first revision", async () => {
    const { code, text } = await week.apply();
    return code === 0 ? null : text;
  });
  await eventually("D1", "all serve the first revision", () => differences(world.servers, [FIRST]));
  for (const { row, seed } of steps) {
    [name, week.dice] = [row, createDice(seed)];
    world.note(`== ${row}`);
    await work[row](week);
  }
}
