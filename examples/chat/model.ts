/** Stands in for a language model, so that the example needs no account. Stream from yours here. */
export async function* askModel(question: string): AsyncGenerator<string> {
  for (const word of `I only count words, and your question has ${question.split(/\s+/).length}.`.split(" "))
    yield await new Promise<string>((resolve) => setTimeout(resolve, 150, `${word} `));
}
