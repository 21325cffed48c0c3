// SPDX-License-Identifier: Apache-2.0
/**
 * Sends one question to both servers for many clients. The pair of answers for one client subnet is
 * a draw.
 */
import { append } from "../../base/common/append.ts";
import { NoAnswerError, type Sides } from "./side.ts";
import type { Draw } from "./statistics.ts";
import type { Cause, Clients, Outcome, Question } from "./types.ts";

/** Its promises reject with `NoAnswerError` if a server does not answer. */
export interface Sampler {
  readonly question: Question;
  /** The targets of the CNAME records that a server has followed. */
  readonly targets: ReadonlySet<string>;
  /** Draws once from the first subnet of each of the clients. */
  sweep(clients: readonly Clients[]): Promise<Draw[]>;
  /** Draws `count` times from the clients in turn, each time from their next subnet. */
  draw(clients: readonly Clients[], count: number): Promise<Draw[]>;
  /** Draws from the same subnets once more. */
  repeat(draws: readonly Draw[]): Promise<Draw[]>;
}

const DRAWS_AT_ONCE = 8;

export function createSampler(sides: Sides, question: Question, onDraw: () => void): Sampler {
  const { name, type } = question;
  const [askOld, askNew] = [sides.old.prepare(name, type), sides.new.prepare(name, type)];
  const targets = new Set<string>();
  const drawOne = async (clients: Clients, subnet: string): Promise<Draw> => {
    // Check before sending: the other server's queries would not be awaited, so they would pile up
    // and outlast the report.
    if (sides.old.isGivenUp()) throw new NoAnswerError(sides.old, subnet);
    if (sides.new.isGivenUp()) throw new NoAnswerError(sides.new, subnet);

    const [oldAnswer, newAnswer] = await Promise.all([askOld(subnet), askNew(subnet)]);
    if (oldAnswer.next !== null) targets.add(oldAnswer.next);
    if (newAnswer.next !== null) targets.add(newAnswer.next);
    onDraw();
    return { clients, subnet, old: oldAnswer, new: newAnswer };
  };

  const turns = new Map<Clients, number>();
  const drawNext = (clients: Clients): Promise<Draw> => {
    const turn = turns.get(clients) ?? 0;
    turns.set(clients, turn + 1);
    return drawOne(clients, clients.subnet(turn));
  };

  return {
    question,
    targets,
    sweep: (all) => drawInBatches(all.length, (i) => drawOne(all[i]!, all[i]!.subnet(0))),
    draw: (all, count) => drawInBatches(count, (i) => drawNext(all[i % all.length]!)),
    repeat: (all) => drawInBatches(all.length, (i) => drawOne(all[i]!.clients, all[i]!.subnet)),
  };
}

async function drawInBatches(count: number, drawAt: (i: number) => Promise<Draw>): Promise<Draw[]> {
  const draws: Draw[] = [];
  while (draws.length < count) {
    const batch: Promise<Draw>[] = [];
    const end = Math.min(count, draws.length + DRAWS_AT_ONCE);
    for (let i = draws.length; i < end; i += 1) batch.push(drawAt(i));
    append(draws, await Promise.all(batch));
  }
  return draws;
}

/** Creates an outcome with one draw as its example. */
export function describeDraw(
  { name, type }: Question,
  cause: Cause,
  draw: Draw,
  part = 1,
): Outcome {
  return { part, cause, name, type, subnet: draw.subnet, old: draw.old.text, new: draw.new.text };
}
