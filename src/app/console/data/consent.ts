// SPDX-License-Identifier: Apache-2.0
/**
 * Asks the user whether to make a change that the server has refused as harmful. The dialog is in
 * parts/dialog.tsx.
 */
import { useEffect, useState } from "preact/hooks";

export interface ConsentQuestion {
  readonly harms: readonly string[];
  readonly answer: (isAccepted: boolean) => void;
}

/** Oldest first. */
let questions: readonly ConsentQuestion[] = [];
let onChange = (): void => {};

export function askForConsent(harms: readonly string[]): Promise<boolean> {
  return new Promise((resolve) => {
    const question: ConsentQuestion = {
      harms,
      answer(isAccepted) {
        questions = questions.filter((other) => other !== question);
        onChange();
        resolve(isAccepted);
      },
    };
    questions = [...questions, question];
    onChange();
  });
}

/** Returns the question to show now. Only one component may use it. */
export function useConsentQuestion(): ConsentQuestion | undefined {
  const [question, setQuestion] = useState(questions[0]);
  useEffect(() => {
    onChange = () => setQuestion(questions[0]);
  }, []);
  return question;
}
