"""Makes new images: `docker build`, `commit` and `import`.

    text --dockerfile.py--> instructions --stages.py--> stages --build.py--> an image for each step
                                 words.py: quotes and variables        |-- settings.py: ENV, CMD, EXPOSE ...
                                                                       |-- copying.py:  COPY and ADD
                                                                       '-- running.py:  RUN

Source: the Dockerfile reference (docs.docker.com/reference/dockerfile). Instructions have BuildKit's
semantics. The API and the output are those of the classic builder.
"""
