// SPDX-License-Identifier: Apache-2.0
/**
 * An ordinary week: a cluster without troubles, judged by what each step was meant to do. The model is only a list
 * of answers. With the product's rules it would excuse their results.
 */
import { setTimeout as pause } from "node:timers/promises";
import { createDice, type Dice } from "./dice.ts";
import { ask, show, transfer } from "./dns.ts";
import { Broken, eventually, forAll, type Objection } from "./patience.ts";
import type { Step } from "./plan.ts";
import { command, start } from "./server.ts";
import type { Outcome } from "./system.ts";
import { type Fleet, startFleet } from "./week-deployments.ts";
import { type Answers, EDGE, FIRST, FIRST_FILES, type Files, writeCheckout } from "./week-files.ts";
import { hasDelv, hasKnot, KNOT, SIGNED, startKnot, trust, validates } from "./week-peers.ts";
import { certify, deciders, type World } from "./world.ts";

/** The answers that a change has replaced, and its output. Null after a refusal. */
export type Done = { readonly before: Answers; readonly text: string } | null;

export interface Week {
  readonly world: World;
  dice: Dice;
  /** What the operator's checkout says. */
  files: Files;
  readonly answers: Answers;
  readonly fleet: Fleet;
  /** Questions that the secondary has failed. Nobody waits for them again. */
  readonly stale: Set<string>;
  /** On any member. */
  run(words: string): Promise<Outcome>;
  /** Writes the checkout, and gives the words that apply it. */
  apply(files?: Files): string;
  /**
   * Does something that is to change these answers and no others. A refusal must change none, and is a failure
   * without `mayRefuse`.
   */
  expect(meant: Answers, act: () => Promise<Outcome>, mayRefuse?: boolean): Promise<Done>;
  /** The same for a command that has a dry run, which mostly comes first. */
  change(meant: Answers, words: string, mayRefuse?: boolean): Promise<Done>;
  /** Waits for the claim, and tells whether it has come true. */
  holds(claim: string, check: () => Promise<Objection>, patienceMs?: number): Promise<boolean>;
  /** The week goes on, so that one world can show several faults. */
  object(claim: string, seen: string): void;
}

export type Work = Readonly<Record<string, (week: Week) => Promise<unknown>>>;

export const NEW_SERVER = "ns4";
/** A command does not await a slow follower. Short, because a week goes on after a fault. */
const SERVERS_MS = 4000;
/** A new zone takes two transfers and a reload of Knot. */
const SECONDARY_MS = 15_000;
const QUESTIONS = Object.keys(FIRST).filter((one) => !one.endsWith("AXFR"));

/** Sets up a cluster, runs the steps of the week in order, and reports each broken claim. */
export async function playWeek(
  world: World,
  work: Work,
  steps: readonly Step[],
  report: (broken: Broken) => void,
): Promise<void> {
  let [serial, name] = [0, "the first day"];
  const week: Week = {
    world,
    dice: createDice(0),
    files: FIRST_FILES,
    answers: { ...FIRST },
    fleet: await startFleet(world),
    stale: new Set(),
    run: (words) => command(world, week.dice.pick(deciders(world)), words.split(" ")),
    apply: (files = week.files) => `apply ${writeCheckout(world, files, (serial += 1))} --yes`,
    expect: (...given) => expect(week, ...given),
    change: (...given) => change(week, ...given),
    holds: (claim, check, patienceMs) =>
      eventually("D10", claim, check, patienceMs).then(
        () => true,
        (error) => {
          if (!(error instanceof Broken)) throw error;
          week.object(claim, error.message);
          return false;
        },
      ),
    object: (claim, seen) => report(new Broken("D10", `${name}: ${claim}`, seen)),
  };
  await setUp(week);
  for (const { row, seed } of steps) {
    [name, week.dice] = [row, createDice(seed)];
    world.note(`== ${row}`);
    await work[row](week);
  }
}

/** Revision 1 has signing off, and revision 2 has it on. */
async function setUp(week: Week): Promise<void> {
  const { world } = week;
  certify(world, NEW_SERVER);
  await Promise.all(world.servers.map((server) => start(world, server)));
  for (const files of [{ ...FIRST_FILES, dnssec: "off" }, FIRST_FILES]) {
    await eventually("D1", "a new cluster takes its first revisions", async () => {
      const { code, text } = await week.run(week.apply(files));
      return code === 0 ? null : text;
    });
  }
  if (hasKnot) startKnot(world);
  await eventually("D1", "all serve the first revisions", () => differences(week, [FIRST]));
  await eventually("D7", "a signed zone gets a DS", async () => {
    const { text } = await week.run(`dnssec ds ${SIGNED}`);
    const record = text.split("\n").find((line) => /\sIN\s+DS\s/.test(line));
    if (record !== undefined) trust(world, record);
    return record === undefined ? text : null;
  });
  await judgePeers(week);
}

async function answerOf(address: string, question: string): Promise<string> {
  const [name, type] = question.split(" ");
  if (type === "AXFR") return (await transfer(address, name)) ? "sent" : "refused";
  return show(await ask(address, name, type));
}

const differences = (
  { world }: Week,
  allowed: Answers[],
  servers = world.servers,
  questions = Object.keys(FIRST),
) =>
  forAll(servers, ({ name, host }) =>
    forAll(questions, async (question) => {
      const seen = await answerOf(host.v4, question);
      const isRight = seen === "TIMEOUT" || allowed.some((one) => one[question] === seen);
      return isRight ? null : `${name}: ${question} is ${seen}, not ${allowed[0][question]}`;
    }),
  );

/** Clients ask the followers all the time. Gives the first answer that is neither the old nor the new one. */
async function watchClients(week: Week, wanted: Answers, until: Promise<unknown>) {
  const followers = week.world.servers.filter(({ kind }) => kind !== "member");
  // A name that was refused has no clients that a SERVFAIL could harm while its zone is loaded.
  const refused = QUESTIONS.filter((one) => week.answers[one] === "REFUSED");
  const loading = refused
    .filter((one) => wanted[one] !== "REFUSED")
    .map((one) => [one, "SERVFAIL"]);
  const allowed = [wanted, week.answers, Object.fromEntries(loading)];
  let objection = null;
  while (await Promise.race([until.then(() => false), pause(100, true)]))
    objection ??= await differences(week, allowed, followers, QUESTIONS);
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
  const claim = "only what was meant changes";
  if (!(await week.holds(claim, () => differences(week, [answers]), SERVERS_MS))) {
    for (const one of Object.keys(answers))
      answers[one] = await answerOf(world.servers[0].host.v4, one);
  }
  if (meanwhile) week.object(claim, meanwhile);
  await judgePeers(week);
  return code === 0 ? { before, text } : null;
}

async function judgePeers(week: Week): Promise<void> {
  const { world, answers, stale } = week;
  const isSent = (question: string) =>
    answers["shops.example AXFR"] === "sent" || !question.includes(".shops.example ");
  // A secondary gets the machines of all POPs for that name.
  const alike = QUESTIONS.filter((one) => !one.startsWith(EDGE.name));
  const asked = alike.filter((one) => hasKnot && isSent(one) && !stale.has(one));
  let wrong: string[] = [];
  const follows = async () => {
    const seen = await Promise.all(asked.map((one) => answerOf(KNOT, one)));
    wrong = asked.filter((one, i) => seen[i] !== answers[one]);
    const words = (one: string) => `${one} is ${seen[asked.indexOf(one)]}, not ${answers[one]}`;
    return wrong.map(words).join("; ") || null;
  };
  await week.holds("the secondary has what was meant", follows, SECONDARY_MS);
  for (const one of wrong) stale.add(one);
  if (!hasDelv) return;
  const { host } = week.dice.pick(world.servers.slice(0, 5));
  await week.holds("the signed zone validates", () => validates(world, host.v4), SERVERS_MS);
}

/** Not the findings on the text of the files, such as an unused policy. */
export const warningsOf = (text: string): string[] =>
  text.split("\n").filter((line) => /warning:/i.test(line));

async function change(week: Week, ...[meant, words, mayRefuse]: Parameters<Week["change"]>) {
  const act = () => week.expect(meant, () => week.run(words), mayRefuse);
  if (week.dice.chance(0.3)) return act();
  const serial = () => answerOf(week.world.servers[0].host.v4, "cdn.example SOA");
  const runDry = async () => {
    const before = await serial();
    const preview = await week.expect({}, () => week.run(`${words} --dry-run`), mayRefuse);
    return { before, preview, after: await serial() };
  };
  // An earlier `apply` of steering raises the serial once more, when all servers have its revision.
  const first = await runDry();
  const { before, preview, after } = first.after === first.before ? first : await runDry();
  if (after !== before) week.object("a dry run changes nothing", `serial ${before} is ${after}`);
  const done = await act();
  const [told, seen] = [preview, done].map((one) =>
    one === null ? "a refusal" : `[${warningsOf(one.text).sort().join(" / ")}]`,
  );
  if (told !== seen) week.object("the preview was true", `${words}: first ${told}, then ${seen}`);
  return done;
}
