// SPDX-License-Identifier: Apache-2.0
/**
 * Plays one random history of changes by API, exports, edits, rollouts and rollbacks against one engine of the merge.
 *
 * An item is an RRset, a resource or a zone. Its value is a number, and 0 means that it is absent. The model judges
 * an item until its first conflict or ambiguity. The history goes on after that.
 */
import { createMergeModel } from "../../../support/merge-model.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

export type Values = Readonly<Record<string, number>>;

export interface Variant {
  /** A single server has no revisions and no rollouts. Its rollback is an old file that is copied back. */
  readonly isCluster: boolean;
  /** A number stands for two fields, which are merged separately. The model knows only one field. */
  readonly hasTwoFields: boolean;
}

/** `Source`: what an engine needs beside the values to write its files, such as the export line. */
export interface Files<Source> {
  readonly values: Values;
  readonly source: Source;
}

export interface Revision {
  readonly revision?: number;
  readonly restores?: number;
}

export interface Engine<Source> {
  /** In force at the start, as revision 1. */
  readonly first: Files<Source>;
  /** What its items are. */
  readonly kind: "records" | "steering" | "settings";
  read(): Values;
  /** "warned": the reply says that the change will not outlast the rollout. */
  change(item: string, to: number): "done" | "warned" | "refused";
  export(): Source;
  canEdit(files: Files<Source>, item: string): boolean;
  /** The source of an edited copy. */
  edit(source: Source): Source;
  stage(files: Files<Source>, revision: Revision): void;
  /** Brings files into force and ends a rollout. Returns the lines about overridden changes. */
  load(files: Files<Source>, revision: Revision): readonly string[];
  /** Writes the merged rows to the store. */
  settle(): void;
  /** The rows of the store, as text. */
  dump(): string;
}

const ROUNDS = 8;
const NUMBERS = [1, 2, 3, 4, 5, 6, 7, 8];

/** Half of the seeds are judged by the model. */
export function chooseVariant(seed: number): Variant {
  return { isCluster: seed % 4 !== 3, hasTwoFields: seed % 4 >= 2 };
}

export function splitNumber({ hasTwoFields }: Variant, value: number): [number, boolean] {
  return hasTwoFields && value > 4 ? [value - 4, true] : [value, false];
}

export const joinFields = (first: number, second: boolean): number => first + (second ? 4 : 0);

interface Version<Source> extends Files<Source> {
  /** For the model: how many changes these files have seen. */
  readonly seen: number;
  readonly number: number;
}

/** The changes during a rollout, by item. */
type Staged = Map<string, { readonly to: number; readonly isWarned: boolean }>;

export class History<Source> {
  /** Each step, and what was served after it. */
  readonly steps: string[] = [];
  /** By the index of a step: what it has reported, or "". */
  readonly reports: string[] = [];
  /** The rows of the store after each round. */
  readonly dumps: string[] = [];
  /** Where the engine contradicts the model, or itself. */
  readonly faults: string[] = [];
  /** How many served values the model has judged, and how many changes were reported as overridden. */
  readonly counts = { judged: 0, overridden: 0 };

  readonly #engine: Engine<Source>;
  readonly #variant: Variant;
  readonly #prng;
  readonly #model;
  readonly #items: readonly string[];
  readonly #versions: Version<Source>[];
  #inForce: Version<Source>;
  #revision = 1;

  constructor(seed: number, engine: Engine<Source>) {
    this.#engine = engine;
    this.#variant = chooseVariant(seed);
    this.#prng = createPrng(seed);
    this.#items = Object.keys(engine.first.values);
    this.#inForce = { ...engine.first, seen: 0, number: 1 };
    this.#versions = [this.#inForce];

    const values = this.#variant.hasTwoFields ? {} : engine.first.values;
    this.#model = createMergeModel({ values, seen: 0 }, () => engine.kind === "settings");
  }

  play(): this {
    this.#record(`start: ${JSON.stringify(this.#variant)} ${showValues(this.#engine.read())}`);
    for (let round = 1; round <= ROUNDS; round += 1) {
      for (const item of this.#pickItems(round === 1 ? 70 : 15)) {
        this.#change(item);
        if (this.#pick([true, false, false])) this.#change(item);
      }

      const others = this.#versions.filter((version) => version !== this.#inForce);
      const step = round === 1 ? "export" : this.#pick(["export", "edit", "roll", "roll"]);
      if (step === "roll") this.#bring(this.#pick(others), "roll back");
      else this.#apply(step === "export" ? this.#export() : this.#copy());

      this.dumps.push(this.#engine.dump());
    }
    return this;
  }

  #pick<T>(list: readonly T[]): T {
    return list[nextRandom(this.#prng) % list.length]!;
  }

  #pickItems(percent: number): string[] {
    return this.#items.filter(() => nextRandom(this.#prng) % 100 < percent);
  }

  #pickOther(from: number): number {
    return this.#pick([0, 0, 0, ...NUMBERS].filter((value) => value !== from));
  }

  #record(step: string, report = ""): void {
    this.steps.push(step);
    this.reports.push(report);
  }

  #object(item: string, what: string): void {
    this.faults.push(`after step ${this.steps.length}, ${item} ${what}`);
    delete this.#model.served[item];
  }

  #request(item: string, to: number) {
    const reply = this.#engine.change(item, to);
    const outcome = reply === "refused" ? "refused" : "done";
    this.#record(`API ${item}=${to}: ${outcome}`, reply === "warned" ? "warned" : "");
    if (reply === "refused" && item in this.#model.served) this.#object(item, "is refused");
    return reply;
  }

  #change(item: string): void {
    const to = this.#pickOther(this.#engine.read()[item]!);
    this.#request(item, to);
    if (item in this.#model.served) this.#model.change(item, to);
  }

  /** An export that may be edited, and that later changes may overtake. */
  #export(): Version<Source> {
    const { seen } = this.#model.export();
    this.#record("export");
    const files = { values: this.#engine.read(), source: this.#engine.export(), seen };
    const edited = this.#edit(files);

    for (const item of this.#pickItems(this.#pick([0, 25]))) this.#change(item);
    return edited;
  }

  /** An edited copy of the files in force, or of an export that was rolled back. */
  #copy(): Version<Source> {
    const inForce = this.#inForce;
    const from = this.#pick(
      this.#versions.filter((version) => version === inForce || version.seen > inForce.seen),
    );
    this.#record(`copy ${from.number}`);
    return this.#edit({ ...from, source: this.#engine.edit(from.source) });
  }

  #edit(files: Omit<Version<Source>, "number">): Version<Source> {
    const values = { ...files.values };
    for (const item of this.#pickItems(20)) {
      if (!this.#engine.canEdit(files, item)) continue;
      values[item] = this.#pickOther(values[item]!);
      this.#record(`edit ${item}=${values[item]}`);
    }
    return { ...files, values, number: this.#revision + 1 };
  }

  #apply(files: Version<Source>): void {
    this.#versions.push(files);
    const isStaged = this.#variant.isCluster && this.#pick([true, false]);
    if (isStaged) this.#bring(files, "promote", this.#stage(files));
    else this.#bring(files, "apply");
  }

  #stage(files: Version<Source>): Staged {
    this.#record(`stage ${files.number}`);
    this.#engine.stage(files, { revision: files.number });

    const staged: Staged = new Map();
    for (const item of this.#pickItems(30)) {
      const [from, inFiles] = [this.#engine.read()[item]!, files.values[item]!];
      const to = inFiles !== from && this.#pick([true, false]) ? inFiles : this.#pickOther(from);
      const reply = this.#request(item, to);
      if (item in this.#model.served) staged.set(item, { to, isWarned: reply === "warned" });
    }
    return staged;
  }

  #bring(files: Version<Source>, way: string, staged: Staged = new Map()): void {
    const isRollback = way === "roll back";
    this.#revision += 1;
    this.#inForce = files;
    const revision = { revision: this.#revision, ...(isRollback && { restores: files.number }) };
    const lines = this.#engine.load(files, this.#variant.isCluster ? revision : {});

    const served = this.#engine.read();
    const named = this.#items.filter((item) => lines.some((line) => line.includes(item)));
    this.counts.overridden += named.length;
    const report = named.length > 0 ? `overridden: ${named}` : "";
    this.#record(`${way} ${files.number}: ${showValues(served)}`, report);
    this.#judge(files, isRollback, { served, named, staged });

    this.#engine.settle();
    const settled = this.#engine.read();
    for (const item of this.#items.filter((name) => settled[name] !== served[name]))
      this.#object(item, `becomes ${settled[item]} when the merged rows are written`);
  }

  #judge(
    files: Version<Source>,
    isRollback: boolean,
    { served, named, staged }: { served: Values; named: readonly string[]; staged: Staged },
  ): void {
    const model = this.#model;
    for (const [item, { to, isWarned }] of staged) {
      if (isWarned && served[item] === to)
        this.#object(item, "outlasts a rollout despite a warning");
      if (isWarned) delete model.served[item];
    }

    const before = { ...model.served };
    for (const [item, value] of Object.entries(model.bring(files, isRollback))) {
      const isLost = served[item] !== value && !staged.has(item);
      if (isLost && !named.includes(item)) this.#object(item, "loses a change without a warning");
    }
    for (const item of named.filter((name) => name in model.served)) {
      const isSame = served[item] === model.served[item];
      this.#object(
        item,
        isSame ? "loses nothing, but is reported" : "is overridden without a conflict",
      );
    }

    for (const [item, { to, isWarned }] of staged) {
      if (isWarned) continue;
      if (served[item] !== to) this.#object(item, "is lost in a rollout");
      else model.changeDuring(files, item, before[item]!, to);
    }

    for (const [item, value] of Object.entries(model.served)) {
      this.counts.judged += 1;
      if (served[item] !== value) this.#object(item, `is ${served[item]}, not ${value}`);
    }
  }
}

const showValues = (values: Values): string =>
  Object.entries(values)
    .map(([item, value]) => `${item}=${value}`)
    .join(" ");
