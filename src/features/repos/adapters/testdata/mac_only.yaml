text: |-
    a: b
    c é
empty: ""
nothing: null
int: 12
octal: 288
big: 9007199254740993
float: 1.1
whole: 2
huge: 1e+30
tiny: 1e-08
endless: .inf
"yes": true
word: "yes"
day: 2024-01-02T00:00:00Z
time: 2024-01-02T03:04:05.5+01:00
"80": quoted
lists:
    - - 1
    - []
    - {}
password: ENC[AES256_GCM,data:hKjL/gX+rQ==,iv:WQBzU6TLIqtp2JGTdYvuRdRT/j91KAZweMvHfWkowJ4=,tag:XxyrXIdW43a5YWj2nOTuIA==,type:str]
sops:
    age:
        - enc: |
            -----BEGIN AGE ENCRYPTED FILE-----
            YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSAvL3hJWlBZOVBFY0xsd0hP
            MjB2RElrcWk1QnI5YUFQNW1xblNCTlJPVENRCkxCbUF5ektHMnZ1UVVnWHFyK0tU
            WFdXQVhoSXhDL2h4Nll3K0Z2Nm8zSXMKLS0tIEN2ekcvYUhWcnRMS0xGMVJOWkYy
            RytqS2ZaeUVEZkt5SUxUa1IzZGZIMEEKwaZxNl4O3/ZkcQ4Cs784aRc9zjgWraNV
            gWI/efOPR4YDn1jOSZfkrF/50Kbb7J5qercLKwi+qpaAZ0+QAyiIhg==
            -----END AGE ENCRYPTED FILE-----
          recipient: age10pyn0gxvkwdnu006lfuu70qn6kuq7qux58gpm73l38hkankf0vtqst0z9x
    encrypted_regex: ^password$
    lastmodified: "2026-12-28T10:19:01Z"
    mac: ENC[AES256_GCM,data:tHzMPvVjyNP14M2Usv1onCFeYjARlFoZHIDIAV/17hr/6OdVL1vTY3c7RsOZoGlgp1/85vhjvrxLPy+MTklOwsF2D3lDn9F2ZfRKxyyfAGhsB7SnZ5rQepVrj20z8jyR6garzQT1b0DizBxINjkaWF+4Npg2+dnrQ3GjXIh5G+o=,iv:Vbri4IpfilnWBbX4FtZYhmEHIEq/lUvAeoKZuxg0kRw=,tag:sMuQu9pac3jXuphKhvCAnA==,type:str]
    mac_only_encrypted: true
    version: 3.13.1
