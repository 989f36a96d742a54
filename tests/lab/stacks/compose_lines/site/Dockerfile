FROM busybox:latest
ARG WORD=first
ENV WORD=$WORD
CMD ["sleep", "999"]
