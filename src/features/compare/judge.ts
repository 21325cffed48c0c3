// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the answers to one question, with as few queries as it takes.
 *
 * A static name takes one or two. The first steered names of each policy are compared in full (steered.ts). The
 * others get a few draws, and the full comparison only if those show something new.
 */
import { Type } from "../../dns/iana.ts";
import { answerText } from "./answer.ts";
import type { Plans } from "./plans.ts";
import { type Side, Silent } from "./side.ts";
import { type Draw, differenceOf } from "./statistics.ts";
import { compareSteered, firstDraws, groupsOf, isSame, type Sampler } from "./steered.ts";
import type { Cause, Clients, Outcome, Question } from "./types.ts";

export interface Judging {
  readonly old: Side;
  readonly new: Side;
  /** Null without a configuration. */
  readonly plans: Plans | null;
  /** The questions come from the configuration, so both servers should answer each. */
  readonly isOwn: boolean;
}

interface State extends Judging {
  /** How many questions were compared in full, by policy and type. */
  readonly inFull: Map<string, number>;
  /** Sets of answers that both servers give alike, by each of them. */
  readonly alike: Map<string, ReadonlySet<string>[]>;
  asked: number;
}

const IN_FULL = { ofPolicy: 3, withoutPolicy: 100 } as const;
const FEW_DRAWS = 8;
/** A server may draw its answers without a sign of it. So the first, most frequent questions are repeated more. */
const REPEATED = { questions: 200, draws: 20 } as const;
const DRAWS_AT_ONCE = 8;
const ALIASES_MAX = 8;

const DRAWN_TYPES: readonly number[] = [Type.A, Type.AAAA, Type.CNAME];
const APEX_TYPES: readonly number[] = [
  Type.SOA,
  Type.NS,
  Type.DNSKEY,
  Type.CDS,
  Type.CDNSKEY,
  Type.NSEC3PARAM,
];

/** Servers ignore the subnets of documentation. */
const ANYBODY: Clients = { part: 1, plan: "", subnet: (i) => `192.0.${3 + (i % 200)}.0/24` };

export function createJudge(judging: Judging): (question: Question) => Promise<readonly Outcome[]> {
  const s: State = { ...judging, inFull: new Map(), alike: new Map(), asked: 0 };
  return (question) => judge(s, question, 0);
}

async function judge(s: State, question: Question, depth: number): Promise<readonly Outcome[]> {
  const { name, type } = question;
  const sampler = createSampler(s, question);
  try {
    const outcomes = await compareOne(s, question, sampler);
    const [target, other] = sampler.targets;
    // Resolvers take the target from the same reply, so a capture has no query for it.
    if (s.isOwn || target === undefined || other !== undefined || depth === ALIASES_MAX)
      return outcomes;
    if (type === Type.CNAME || outcomes.some(({ cause }) => cause !== null)) return outcomes;
    return await judge(s, { ...question, name: target }, depth + 1);
  } catch (error) {
    if (!(error instanceof Silent)) throw error;
    const [old, next] = [s.old, s.new].map((side) => (side === error.side ? error.message : "…"));
    return [{ part: 1, cause: "silent", name, type, subnet: error.subnet, old: old!, new: next! }];
  }
}

function createSampler(s: State, question: Question): Sampler & { readonly targets: Set<string> } {
  const { name, type } = question;
  const turns = new Map<Clients, number>();
  const targets = new Set<string>();
  const drawOne = async (clients: Clients): Promise<Draw> => {
    const turn = turns.get(clients) ?? 0;
    turns.set(clients, turn + 1);
    const subnet = clients.subnet(turn);
    // Nobody would wait for the other server, so its queries would pile up and outlast the report.
    const lost = [s.old, s.new].find((side) => side.isGivenUp());
    if (lost !== undefined) throw new Silent(lost, subnet);
    const [old, next] = await Promise.all([
      s.old.ask(name, type, subnet),
      s.new.ask(name, type, subnet),
    ]);
    for (const { next: target } of [old, next]) if (target !== null) targets.add(target);
    return { clients, subnet, old, new: next };
  };
  return {
    question,
    targets,
    async draw(clients, count) {
      const draws: Draw[] = [];
      while (draws.length < count) {
        const length = Math.min(DRAWS_AT_ONCE, count - draws.length);
        const some = Array.from(
          { length },
          (_, i) => clients[(draws.length + i) % clients.length]!,
        );
        draws.push(...(await Promise.all(some.map(drawOne))));
      }
      return draws;
    },
    noteAlike(draws) {
      const texts = new Set(draws.flatMap((one) => [answerText(one.old), answerText(one.new)]));
      if (texts.size === 1) return;
      for (const text of texts)
        s.alike.set(text, [...(s.alike.get(text) ?? []).slice(-FEW_DRAWS), texts]);
    },
  };
}

async function compareOne(
  s: State,
  question: Question,
  sampler: Sampler,
): Promise<readonly Outcome[]> {
  const { name, type } = question;
  const whole = (cause: Cause, { subnet, old, new: next }: Draw): Outcome[] => [
    { part: 1, cause, name, type, subnet, old: answerText(old), new: answerText(next) },
  ];
  const own = question.clients();
  const policy = s.plans?.policyOf(name, type, own[0]?.subnet(0) ?? ANYBODY.subnet(0)) ?? null;
  const isEarly = DRAWN_TYPES.includes(type) && s.asked++ < REPEATED.questions;
  const count = isEarly ? REPEATED.draws : DRAWN_TYPES.includes(type) ? 2 : 1;
  const known = own.length > 0 ? own : (policy?.regions ?? [ANYBODY]);
  const few = await sampler.draw(pick(known, s.asked), policy === null ? count : FEW_DRAWS);
  if (policy === null && isStatic(few)) {
    const [first] = few as [Draw];
    const isFailed = first.old.status === "SERVFAIL" || (s.isOwn && first.old.status === "REFUSED");
    if (isSame(first))
      return isFailed ? whole("unserved", first) : [{ part: 1, cause: null, verdict: "equal" }];
    few.push(...(await sampler.draw([first.clients], FEW_DRAWS)));
    if (isStatic(few)) {
      const { cause } = differenceOf(few)!;
      const isApex =
        APEX_TYPES.includes(type) &&
        first.new.status === "NOERROR" &&
        first.old.status === "NOERROR";
      return whole(isApex && cause !== "signatures" ? "apex" : cause, first);
    }
  }
  const hasScope = few.some((one) => one.old.scope || one.new.scope);
  const regions = known[0] === ANYBODY && hasScope ? (s.plans?.allRegions() ?? []) : known;
  const lacksClients = regions.length === 0;
  const ignoresSubnets =
    policy?.ignoresSubnets || few.some((one) => one.old.scope === null || one.new.scope === null);
  const key = `${policy?.id} ${type}`;
  const done = s.inFull.get(key) ?? 0;
  const isKnown = (draw: Draw): boolean =>
    isSame(draw) ||
    (s.alike.get(answerText(draw.old))?.some((one) => one.has(answerText(draw.new))) ?? false);
  if (
    done >= (policy ? IN_FULL.ofPolicy : IN_FULL.withoutPolicy) &&
    !ignoresSubnets &&
    few.every(isKnown)
  )
    return lacksClients
      ? whole("clients", few[0]!)
      : [{ part: 1, cause: null, verdict: few.every(isSame) ? "equal" : "equivalent" }];
  s.inFull.set(key, done + 1);
  const clients = policy?.withPlans(known) ?? (lacksClients ? known : regions);
  const first = await firstDraws(sampler, clients);
  if (ignoresSubnets && dependsOnClient(clients, first)) return whole("subnets", few[0]!);
  const outcomes = await compareSteered(sampler, first);
  // One network can show a difference, but not that there is none.
  return lacksClients && outcomes.every(({ cause }) => cause === null)
    ? whole("clients", few[0]!)
    : outcomes;
}

function isStatic(draws: readonly Draw[]): boolean {
  const texts = new Set(draws.map((one) => `${answerText(one.old)}\n${answerText(one.new)}`));
  return texts.size === 1 && !draws.some((one) => one.old.scope || one.new.scope);
}

function dependsOnClient(clients: readonly Clients[], draws: readonly Draw[]): boolean {
  const swapped = draws.map((one) => ({ ...one, new: one.old }));
  const isDivided = (all: readonly Draw[]) =>
    all.some((one) => one.new.scope) && groupsOf(all).length > 1;
  return (
    new Set(clients.map(({ plan }) => plan)).size > 1 || isDivided(draws) || isDivided(swapped)
  );
}

/** A few of the clients; others for each question. */
function pick(clients: readonly Clients[], turn: number): readonly Clients[] {
  const step = Math.max(1, Math.floor(clients.length / FEW_DRAWS));
  const length = Math.min(FEW_DRAWS, clients.length);
  return Array.from({ length }, (_, i) => clients[(turn + i * step) % clients.length]!);
}
