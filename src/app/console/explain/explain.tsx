// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Explain", which shows the answer that a given client would get for a name, and why. The
 * question is kept in the address, so it can be shared as a link. The API's explanation is called
 * `story` here.
 */

import { useEffect, useMemo, useState } from "preact/hooks";
import { apiCall, type QueryOf } from "../../../base/common/api.ts";
import type { ExplainDocument } from "../../../state/documents/documents.ts";
import { setQuery, useAddress } from "../data/address.ts";
import type { Refusal } from "../data/client.ts";
import { refreshDocuments, useDocument } from "../data/documents.ts";
import { outlines } from "../overview/land.ts";
import { Field, Form } from "../parts/form.tsx";
import { Card, Empty, Notice } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { bareName, regionText } from "../parts/words.ts";
import { Path } from "./path.tsx";
import {
  findFieldOfParameter,
  type QuestionForm,
  queryToQuestionForm,
  questionFormToParameters,
} from "./question.ts";
import { buildExplainVerdict, describeAnswerData } from "./verdict.ts";

const TYPES = ["A", "AAAA", "CNAME", "HTTPS", "MX", "NS", "SOA", "SRV", "TXT"];
const TRANSPORTS = ["udp", "tcp"].map((value) => ({ value, title: value.toUpperCase() }));
const TYPING_MS = 250;

const buildExplain = (typed: QuestionForm) =>
  apiCall("explain", { query: questionFormToParameters(typed) as QueryOf<"explain"> });

/**
 * A link may give a policy instead of a name. This hook finds a name that uses the policy, and puts
 * it into the address. Until then it returns the policy.
 */
function usePolicyOfLink(query: URLSearchParams) {
  const policy = query.has("name") ? "" : (query.get("policy") ?? "");
  const call = policy === "" ? null : apiCall("findSteeredNames", { query: { policy } });
  const names = useDocument(call, Infinity);
  useEffect(() => {
    // While `isOutdated`, the names are still those of the previous policy.
    const { data = [], isOutdated } = names;
    const firstName = data.find(({ name }) => !name.startsWith("*")) ?? data[0];
    if (firstName === undefined || isOutdated) return;
    // The link's type wins. Otherwise it is A, which "" stands for, or the name's first type if it
    // has no A.
    const type = query.get("type") ?? (firstName.types.includes("A") ? "" : firstName.types[0]);
    setQuery({ policy: "", name: bareName(firstName.name), type });
  }, [names.data]);

  return { policy, names };
}

export function Explain() {
  const { query } = useAddress();
  const { policy, names } = usePolicyOfLink(query);
  const asked = useMemo(() => queryToQuestionForm(query), [query.toString()]);
  const call = asked.name === "" ? null : buildExplain(asked);
  // Not polled: the choice among equal endpoints would change while the user reads it.
  const story = useDocument(call, Infinity);
  const hasFieldErrors = (story.error?.errors.length ?? 0) > 0;

  return (
    <>
      <Question asked={asked} error={story.error} />
      {policy !== "" && (
        <Await of={names}>
          {(policyNames) =>
            policyNames.length === 0 && (
              <Empty>
                No name uses the policy {policy} directly. Enter a name that leads to it.
              </Empty>
            )
          }
        </Await>
      )}
      {call === null && policy === "" && (
        <Empty>Enter a name and a client to see which answer it gets now, and why.</Empty>
      )}
      <div class="explain-result" role="status">
        {call !== null && !hasFieldErrors && story.data && <VerdictNotice story={story.data} />}
      </div>
      {call !== null && !hasFieldErrors && (
        <Await of={story}>
          {(explanation) => <Details story={explanation} transport={asked.transport} />}
        </Await>
      )}
    </>
  );
}

function useSuggestions(name: string): readonly string[] {
  const [find, setFind] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setFind(name.trim().slice(0, 255)), TYPING_MS);
    return () => clearTimeout(timer);
  }, [name]);

  const { data = [] } = useDocument(apiCall("findSteeredNames", { query: { find } }), Infinity);
  return [...new Set(data.map((match) => bareName(match.name)))];
}

/** Replaces the code of a country, such as `EU/DE`, by its name, which the API also accepts. */
const withCountryName = (asked: QuestionForm): QuestionForm =>
  /^[A-Z]{2}\/[A-Z]{2}$/.test(asked.client)
    ? { ...asked, client: regionText(asked.client) }
    : asked;

/** The form. `asked` is the question in the address, and `typed` what the fields hold now. */
function Question({ asked, error }: { asked: QuestionForm; error: Refusal | null }) {
  const [typed, setTyped] = useState(withCountryName(asked));
  useEffect(() => setTyped(withCountryName(asked)), [asked]);
  const names = useSuggestions(typed.name);
  // The names of all countries on the map. `regionText` takes `continent/country`, and needs no
  // continent.
  const countries = useMemo(
    () =>
      Object.keys(outlines)
        .flatMap((code) => (code ? [regionText(`/${code}`)] : []))
        .sort(),
    [],
  );

  const fieldProps = (name: keyof QuestionForm) => ({
    name,
    value: typed[name],
    onInput: (value: string) => setTyped((old) => ({ ...old, [name]: value })),
    /**
     * The API names its own parameters in errors, so each is mapped back to the field that it came
     * from.
     */
    error: (error?.errors ?? [])
      .filter(
        (fieldError) =>
          findFieldOfParameter(fieldError.field, questionFormToParameters(asked), asked) === name,
      )
      .map(({ detail }) => detail)
      .join("; "),
  });

  const submit = async (): Promise<void> => {
    setQuery({ policy: "", ...questionFormToParameters(typed) });
    // The same question leaves the path unchanged, so it must be requested again explicitly.
    if (buildExplain(typed).path === buildExplain(asked).path) await refreshDocuments();
  };

  return (
    <div class="card explain-question">
      <Form submit="Explain" onSubmit={submit} isInline>
        <Field
          {...fieldProps("name")}
          label="Name"
          placeholder={names[0] ?? "www.example.org"}
          suggestions={names}
          isRequired
        />
        <Field {...fieldProps("type")} label="Type" suggestions={TYPES} />
        <Field
          {...fieldProps("client")}
          label="Client"
          placeholder="country, region, address or subnet"
          suggestions={countries}
        />
        <Field {...fieldProps("resolver")} label="Resolver" placeholder="optional" />
        <Field {...fieldProps("transport")} label="Transport" choices={TRANSPORTS} />
      </Form>
    </div>
  );
}

function VerdictNotice({ story }: { story: ExplainDocument }) {
  const { text, tone } = buildExplainVerdict(story);
  const answer = describeAnswerData(story);
  return (
    <Notice tone={tone}>
      <p class="explain-verdict">{text}</p>
      {answer !== "" && (
        <p class="explain-answer">
          Answer: <code>{answer}</code>
        </p>
      )}
      {story.warnings?.map((warning) => (
        <p key={warning}>Warning: {warning}</p>
      ))}
    </Notice>
  );
}

function Details({ story, transport }: { story: ExplainDocument; transport: string }) {
  return (
    <>
      <Card title="How the answer is chosen">
        <Path story={story} transport={transport} />
      </Card>
      <Card title="Reply">
        <pre>{story.replyText.trim() || "No answer is sent."}</pre>
      </Card>
    </>
  );
}
