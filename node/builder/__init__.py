"""Makes new images: `docker build`, `commit` and `import`.

Each row below shows a module and its job:

    dockerfile.py   parses a Dockerfile into instructions
    words.py        expands variables and removes quotes
    stages.py       groups the instructions into build stages
    build.py        runs the stages, and makes an image for each step
    settings.py     implements ENV, CMD, EXPOSE and similar instructions
    copying.py      implements COPY and ADD
    running.py      implements RUN

Source: the Dockerfile reference (docs.docker.com/reference/dockerfile). Instructions have BuildKit's
semantics. The API and the output are those of the classic builder.
"""
