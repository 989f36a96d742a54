/** The public answer of `GET /fleet/problems` and `POST /fleet/checkup`. */
import type { AppState, AppVerdict, NextStep } from "./app_verdict.ts";
import type { Problem, ProblemList } from "./problem.ts";

interface PublicProblems {
  readonly Problems: readonly PublicProblem[];
  readonly Fine: readonly { readonly Subject: string; readonly Sentence: string }[];
  readonly Apps: readonly PublicVerdict[];
}

interface PublicProblem {
  readonly Kind: string;
  readonly Severity: "error" | "warning" | "notice";
  readonly Subject: string;
  readonly Sentence: string;
  readonly WayOut: string;
  readonly IsDown: true | undefined;
  readonly Next: PublicStep | undefined;
}

interface PublicVerdict {
  readonly Name: string;
  readonly Kind: "stack" | "service";
  readonly State: AppState;
  readonly Problems: readonly { readonly Kind: string; readonly Subject: string }[];
  readonly Next: PublicStep | undefined;
}

export interface PublicStep {
  readonly Aim: string;
  readonly Command: string;
}

export function publicProblems({ Problems, Fine, Apps = [] }: ProblemList): PublicProblems {
  return {
    Problems: Problems.map(publicProblem),
    Fine: Fine.map(({ Subject, Sentence }) => ({ Subject, Sentence })),
    Apps: Apps.map(publicVerdict),
  };
}

export function publicStep(step: NextStep | undefined): PublicStep | undefined {
  return step && { Aim: step.Aim, Command: step.Command };
}

function publicProblem(problem: Problem): PublicProblem {
  const { Kind, Severity, Subject, Sentence, WayOut, IsDown, Next } = problem;
  return { Kind, Severity, Subject, Sentence, WayOut, IsDown, Next: publicStep(Next) };
}

function publicVerdict({ Name, Kind, State, Problems, Next }: AppVerdict): PublicVerdict {
  return {
    Name,
    Kind,
    State,
    Problems: Problems.map(({ Kind, Subject }) => ({ Kind, Subject })),
    Next: publicStep(Next),
  };
}
