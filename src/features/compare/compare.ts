// SPDX-License-Identifier: Apache-2.0
/** `azimuth compare`: finds the questions, has each one judged, and reports. */
import { hasError } from "../../base/faults.ts";
import { typeText } from "../../dns/iana.ts";
import { covers, type Prefix, parsePrefix } from "../../geo/prefix.ts";
import { privatePrefixes } from "../../geo/private.ts";
import { type Compiled, compileAll } from "../../offline/compiled.ts";
import { printServer, type ServerAddress } from "../../resource/server-address.ts";
import type { Refusal } from "../../terminal/actions.ts";
import { createJudge } from "./judge.ts";
import { createPlans } from "./plans.ts";
import { readQueryFile } from "./query-file.ts";
import { createTotals, type Finding, readAccepted } from "./report.ts";
import { createSide, type Side } from "./side.ts";
import type { Example, Question, Verdict } from "./types.ts";
import { questionsOfZone } from "./zone-questions.ts";

export interface CompareRequest {
  readonly old: ServerAddress;
  readonly new: ServerAddress;
  /** At least one of `config` and `queries` is given. */
  readonly config: string | null;
  readonly queries: string | null;
  readonly accept: string | null;
  readonly perSecond: number;
  onProgress(text: string): void;
}

export interface ShownExample {
  readonly name: string;
  readonly type: string;
  readonly subnet: string;
  readonly part: number;
  readonly old: string;
  readonly new: string;
  readonly dig: string;
  /** Not given without a configuration. */
  readonly explanation?: string;
}

export interface CompareReport {
  readonly old: string;
  readonly new: string;
  readonly questions: number;
  /** Sent to both servers together. */
  readonly queries: number;
  readonly parts: Readonly<Record<Verdict, number>>;
  readonly findings: readonly Finding<ShownExample>[];
  /** What the result does not cover. */
  readonly limits: readonly string[];
}

const QUESTIONS_AT_ONCE = 16;

export async function compare(request: CompareRequest): Promise<CompareReport | Refusal> {
  const { config, queries, accept, perSecond, onProgress } = request;
  const accepts = accept === null ? () => false : readAccepted(accept);
  if (typeof accepts === "string") return { error: accepts };
  const file =
    queries === null
      ? null
      : readQueryFile(queries, (part) =>
          onProgress(`${Math.floor(100 * part)} % of the file is read`),
        );
  if (typeof file === "string") return { error: file };
  const { compiled = null, faults = [] } =
    config === null ? {} : compileAll(config, { served: true, allUp: true });
  if (hasError(faults)) return { error: `${config} has errors`, faults };
  const [old, next] = [createSide(request.old, perSecond), createSide(request.new, perSecond)];
  const plans = compiled && createPlans(compiled);
  const judge = createJudge({ old, new: next, plans, isOwn: file === null });
  const totals = createTotals(accepts);
  const progress = { questions: 0, zones: 0, untransferred: 0 };
  const questions = file?.questions.values() ?? ownQuestions(compiled!, old, progress);
  const sent = (): number => old.counts.queries + next.counts.queries;
  const timer = setInterval(() => {
    const zones = `questions in ${progress.zones} of ${compiled?.loaded.state.zones.length} zones`;
    onProgress(
      `${progress.questions} ${file ? `of ${file.questions.length} questions` : zones}, ${sent()} queries`,
    );
  }, 1000).unref();
  const work = async (): Promise<void> => {
    for (let one = await questions.next(); !one.done; one = await questions.next()) {
      totals.add(one.value.count, await judge(one.value));
      progress.questions += 1;
    }
  };
  await Promise.all(Array.from({ length: QUESTIONS_AT_ONCE }, work)).finally(() =>
    clearInterval(timer),
  );
  if (progress.questions === 0) return { error: `${config} has no zone` };
  const mute = [old, next].find(({ counts }) => counts.answers === 0);
  if (mute !== undefined) return { error: `${printServer(mute.address)} does not answer` };
  if (file?.rare)
    totals.add(file.rare, [
      { part: 1, cause: "rare", name: ".", type: 0, subnet: "", old: "", new: "" },
    ]);
  const show = ({ name, type, subnet, ...answers }: Example, part: number): ShownExample => ({
    name,
    type: typeText(type),
    subnet,
    part,
    old: answers.old,
    new: answers.new,
    dig: digLine(request.new, name, type, subnet),
    ...(plans && { explanation: plans.explain(name, type, subnet) }),
  });
  return {
    old: printServer(request.old),
    new: printServer(request.new),
    questions: progress.questions,
    queries: sent(),
    ...totals.result(show),
    limits: [
      ...(file && isBehindProxy(file.questions) ? [BEHIND_PROXY] : []),
      ...limitsOf([old, next], progress.untransferred, file?.skipped ?? 0),
    ],
  };
}

async function* ownQuestions(
  compiled: Compiled,
  old: Side,
  progress: { zones: number; untransferred: number },
): AsyncGenerator<Question> {
  for (const zone of compiled.loaded.state.zones) {
    progress.zones += 1;
    if (zone.forward !== undefined) continue;
    const { questions, isTransferred } = await questionsOfZone(compiled, zone, old);
    if (!isTransferred) progress.untransferred += 1;
    yield* questions;
  }
}

/** Names come from anybody's queries, and the line is pasted into a shell. */
function digLine(
  { host, port }: ServerAddress,
  name: string,
  type: number,
  subnet: string,
): string {
  const word = /^\w[\w.-]*$/.test(name) ? name : `-q '${name.replaceAll("'", "\\039")}'`;
  return `dig @${host}${port === 53 ? "" : ` -p ${port}`} ${word} ${typeText(type)} +norec +dnssec +subnet=${subnet}`;
}

const BEHIND_PROXY =
  "The clients in the file have private addresses, as behind a proxy. To compare regions, run without --queries.";

/** By the most frequent question. */
function isBehindProxy([first]: readonly Question[]): boolean {
  const prefixOf = (text: string) => parsePrefix(text) as Prefix;
  const networks = privatePrefixes.map(prefixOf);
  const subnets = first!.clients().map((one) => prefixOf(one.subnet(0)));
  return subnets.length > 0 && subnets.every((one) => networks.some((all) => covers(all, one)));
}

function limitsOf(sides: readonly Side[], untransferred: number, skipped: number): string[] {
  const lost = sides.find((side) => side.isGivenUp());
  if (lost) return [`${printServer(lost.address)} stopped answering, so the rest was not asked.`];
  const blind = sides.filter(({ counts }) => counts.withSubnet === 0);
  const zones = untransferred === 1 ? "1 zone" : `${untransferred} zones`;
  return [
    ...(untransferred > 0
      ? [
          `The old server did not transfer ${zones}, so names that only it has were not looked for. Allow AXFR, or use --queries.`,
        ]
      : []),
    ...blind.map(
      ({ address }) =>
        `${printServer(address)} ignores client subnets. If it steers by the resolver, that was not seen.`,
    ),
    ...(skipped > 0
      ? [`Skipped in the file: ${skipped}, such as headings, transfers and queries for ANY.`]
      : []),
    "Only the present health of the endpoints was compared.",
  ];
}
