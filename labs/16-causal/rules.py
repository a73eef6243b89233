"""The requests and rules of the random runs. The list of a post's node says what happened before it."""

import random

from shoal.judge import Outcome, Undecided

COMPARISONS = 20
AT_ONCE_S = 0.25
"""The text's 0.2 s, and the ways of the request and its answer."""


def post_or_read(rng, history):
    return {"type": "post", "text": f"p{len(history)}"} if rng.random() < 0.6 else {"type": "read"}


def last_read(history):
    return [{"type": "read"}]


def last_read_and_compare(history):
    """Compare only posts that every node has shown, as the text promises."""
    lists = {request.server: [] for request in history}
    for read in answered(history, "read"):
        if isinstance(read.result.get("texts"), list):
            lists[read.server] = read.result["texts"]
    texts = [text for text in posts_of(history) if all(text in shown for shown in lists.values())]
    if len(texts) < 2:
        return last_read(history)
    rng = random.Random(len(history))
    starts = [rng.randrange(len(texts) - 1) for _ in range(COMPARISONS)]
    pairs = [rng.sample(texts[start : start + 12], 2) for start in starts]
    return [{"type": "read"}, *({"type": "compare", "a": a, "b": b} for a, b in pairs)]


def answered(history, function):
    return [request for request in history if request.function == function and request.outcome is Outcome.OK]


def posts_of(history):
    return {post.argument["text"]: post for post in answered(history, "post")}


def only_grows(history):
    """The other rules rely on this rule."""
    last, posts = {}, posts_of(history)
    sent = {post.argument["text"] for post in history if post.function == "post"}
    for read in answered(history, "read"):
        texts, at = read.result.get("texts"), f"at {read.end:.2f} s, {read.server}"
        is_known = isinstance(texts, list) and all(isinstance(text, str) and text in sent for text in texts)
        assert is_known, (f"{at} shows {texts}, which is no list of posts", read)
        assert len(set(texts)) == len(texts), (f"{at} shows a post twice: {texts}", read)
        if earlier := last.get(read.server):
            old = earlier.result["texts"]
            said = f"{at} shows {texts}, which does not begin with its earlier {old}"
            assert texts[: len(old)] == old, (said, earlier, read)
        for text, post in posts.items():
            is_own = post.server == read.server and post.end < read.begin
            assert text in texts or not is_own, (f"{at} does not show its own post {text}", post, read)
        last[read.server] = read
    if not last or not posts:
        raise Undecided("no post or no read has succeeded")


def pasts(history):
    """Return for each post those that happened before it."""
    lists = {read.server: read.result["texts"] for read in answered(history, "read")}
    posts = {text: lists.get(post.server, []) for text, post in posts_of(history).items()}
    return {text: texts[: texts.index(text)] for text, texts in posts.items() if text in texts}


def everywhere(history):
    for read in answered(history, "read"):
        if read.phase == "final":
            for text, post in posts_of(history).items():
                said = f"at {read.end:.2f} s, {read.server} lacks {text}, which {post.server} took"
                assert text in read.result["texts"], (f"{said} at {post.end:.2f} s", post, read)


def causal(history):
    posts, before = posts_of(history), pasts(history)
    for read in answered(history, "read"):
        seen = set()
        for text in read.result["texts"]:
            if missing := [earlier for earlier in before.get(text, ()) if earlier not in seen]:
                post = posts[text]
                said = f"at {read.end:.2f} s, {read.server} shows {text} without {missing[0]} before it"
                raise AssertionError(
                    (f"{said}, but {post.server} showed {missing[0]} when it took {text}", post, read)
                )
            seen.add(text)


def compares(history):
    before = pasts(history)
    for compare in answered(history, "compare"):
        a, b, order = compare.argument["a"], compare.argument["b"], compare.result.get("order")
        right = "before" if a in before[b] else "after" if b in before[a] else "concurrent"
        said = f"{compare.server} compares {a} with {b} as {order!r}"
        assert order == right, (f"{said}, but the lists of their nodes say {right!r}", compare)


def at_once(history):
    """The median counts, so that one slow answer of a program in real time costs no point."""
    answers = [asked for asked in history if asked.client != "nemesis" and asked.outcome is Outcome.OK]
    for function in sorted({answer.function for answer in answers}):
        same = [answer for answer in answers if answer.function == function]
        middle = sorted(same, key=lambda answer: answer.end - answer.begin)[len(same) // 2]
        waited_s = middle.end - middle.begin
        assert waited_s <= AT_ONCE_S, (f"{middle.server} answers {function} after {waited_s:.2f} s", middle)


def compares_at_once(history):
    at_once(answered(history, "compare"))
